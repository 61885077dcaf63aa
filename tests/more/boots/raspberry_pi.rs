//! Tests the initramfs on QEMU's Pi 2 model, which can only reboot through the board's watchdog.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::vm::boot_slots;
use crate::support::vm::screen::boot_error;
use crate::support::{any_image, build, extract_boot, imgbuild, must, run, scratch, tool};
use std::process::Command;

/// Makes QEMU's Pi 2 look like a Pi 4 by changing `compatible` in its device tree.
#[test]
fn card_in_the_wrong_board_reports_an_error_and_reboots() {
    let _slot = boot_slots::machine();
    let dir = scratch();
    let recipe = recipe_without_etcd(dir.path(), "pi-2node", &[""]);
    let disk = any_image(&build(recipe.to_str().unwrap(), &dir.path().join("out")));
    let boot = dir.path().join("boot");
    extract_boot(&disk, &boot);
    let tree = boot.join("bcm2836-rpi-2-b.dtb");
    let board = ["raspberrypi,4-model-b", "brcm,bcm2836", "brcm,bcm2711"];
    let root = ["-t", "s", tree.to_str().unwrap(), "/", "compatible"];
    tool("fdtput", &[&root[..], &board].concat());
    // QEMU requires the SD card size to be a power of two.
    tool("truncate", &["-s", "2G", disk.to_str().unwrap()]);

    // During a trial boot, the initramfs waits 30 seconds instead of 120.
    let words = fs_err::read_to_string(boot.join("cmdline.txt")).unwrap();
    let words = format!("{} nr_cpus=1 imgbuild.tried", words.trim());
    let machine = "600 qemu-system-arm -machine raspi2b -accel tcg,thread=single -global bcm2836.enabled-cpus=1 \
                   -nodefaults -display none -serial stdio -no-reboot -kernel vmlinuz -initrd initrd.img";
    let mut qemu = Command::new("timeout");
    qemu.current_dir(&boot).args(machine.split_whitespace());
    qemu.arg("-dtb").arg(&tree).args(["-append", &words]);
    let output = run(qemu.args([
        "-drive",
        &format!("file={},format=raw,if=sd", disk.display()),
    ]));

    let console = String::from_utf8_lossy(&output.stdout);
    let reason = "this card is for a Raspberry Pi 2, 3 or Zero 2 W";
    assert_says(
        &console,
        &[
            &format!("CANNOT START: {reason}"),
            "reboot: Restarting system",
        ],
    );
    // With -no-reboot, QEMU exits when the board resets. If the board halts instead, the command
    // times out.
    assert!(
        output.status.success() && !console.contains("Kernel panic"),
        "{console}"
    );
    assert_says(&boot_error(&disk).unwrap(), &[reason, "arch = \"arm64\""]);
    let report = must(imgbuild().args(["inspect", "--report"]).arg(&disk));
    assert_says(&report, &[reason, "the system cannot start"]);
}
