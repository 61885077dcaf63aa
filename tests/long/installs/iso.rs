//! The installer ISO, in all four ways to boot it.

use super::pc::{Pc, Running};
use crate::support::fixtures::inputs::recipe_copy;
use crate::support::{must, run};

const BIOS: &str = "-m 640";
/// With Microsoft's keys, this firmware starts only signed programs.
const SECURE_BOOT: &str = "-m 640 -machine smm=on -global driver=cfi.pflash01,property=secure,value=on \
    -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.secboot.fd \
    -drive if=pflash,format=raw,snapshot=on,file=/usr/share/OVMF/OVMF_VARS_4M.ms.fd";

const CD: (&str, &str) = ("cd", "ide-cd,bus=ide.1,bootindex=1");
const STICK: (&str, &str) = ("stick", "usb-storage,bootindex=1");
const TARGET: (&str, &str) = ("target", "nvme,serial=TARGET,bootindex=2");
const SPARE: (&str, &str) = ("spare", "virtio-blk-pci,serial=SPARE");

const UNATTENDED: &str = "install_disk = \"TARGET\"";
const PROMPT: &str = "type the name of the disk for a";

fn pc_with_media(node_keys: &str) -> Pc {
    let pc = Pc::new(node_keys);
    pc.build(&["--format", "iso"]);
    pc.sh("ln -s out/a.iso cd; truncate -s 4G target spare stick");
    must(&mut pc.imgbuild("flash --image out/a.iso stick --yes"));
    pc
}

#[track_caller]
fn expect_installation(pc: &Pc, mut running: Running) {
    running.expect("writing: ");
    running.expect("installed a on nvme0n1");
    running.wait_until("the power to go off", Running::is_off);
    pc.assert_equals_flash("target");
    assert_eq!(pc.sh("stat -c %b spare"), "0\n");
}

#[test]
fn installs_from_a_cd_with_a_bios() {
    let pc = pc_with_media(UNATTENDED);
    expect_installation(&pc, pc.start(&[CD, SPARE, TARGET], BIOS));
}

#[test]
fn installs_from_a_cd_with_secure_boot() {
    let pc = pc_with_media(UNATTENDED);
    expect_installation(&pc, pc.start(&[CD, SPARE, TARGET], SECURE_BOOT));
}

#[test]
fn asks_before_erasing_from_a_stick_with_a_bios() {
    let pc = pc_with_media("");
    pc.sh("echo precious | dd of=target conv=notrunc");
    let before = pc.last_writes(&["stick", "target"]);
    let mut running = pc.start(&[STICK, TARGET], BIOS);
    running.expect(PROMPT);
    for (answer, refusal) in [
        (
            "erase sda",
            "cannot be written to: it is an installer's medium",
        ),
        ("nvme0n1", "type: erase nvme0n1"),
    ] {
        running.type_line(answer);
        running.expect(refusal);
        running.expect(PROMPT);
    }
    assert_eq!(pc.last_writes(&["stick", "target"]), before);
    running.type_line("erase nvme0n1");
    expect_installation(&pc, running);
}

#[test]
fn installs_from_a_stick_with_secure_boot_and_erases_nothing_if_left_in_place() {
    let pc = pc_with_media(UNATTENDED);
    expect_installation(&pc, pc.start(&[STICK, SPARE, TARGET], SECURE_BOOT));

    let mut node = pc.start(&[("stick", "usb-storage"), TARGET], SECURE_BOOT);
    node.expect("state=running");
    node.wait_until("a healthy node", |_| {
        run(&mut pc.imgbuild("status physical.toml"))
            .status
            .success()
    });
    drop(node);

    let disks = ["stick", "spare", "target"];
    let before = pc.last_writes(&disks);
    let mut running = pc.start(&[STICK, SPARE, TARGET], SECURE_BOOT);
    running.expect("already installed on nvme0n1. To start it, remove this medium");
    running.expect(PROMPT);
    running.type_line("vda");
    running.expect("nvme0n1 already has an imgbuild boot partition");
    running.expect(PROMPT);
    assert_eq!(pc.last_writes(&disks), before);
}

#[test]
fn takes_an_answer_from_a_usb_keyboard_with_the_default_hardware() {
    let pc = Pc::new("");
    let recipe = recipe_copy(&pc.path(""), "vm-1node");
    fs_err::rename(recipe.with_extension("lock"), pc.path("physical.lock")).unwrap();
    fs_err::rename(recipe, pc.path("physical.toml")).unwrap();
    pc.build(&["--format", "iso"]);
    pc.sh("ln -s out/etcd-0.iso cd; truncate -s 4G target");
    let machine = format!("{BIOS} -machine i8042=off,vmport=off -device usb-kbd");
    let mut running = pc.start(&[CD, ("target", "virtio-blk-pci")], &machine);
    running.expect("type the name of the disk");
    for key in ["v", "d", "a", "ret"] {
        // A key that is held for longer repeats.
        pc.tell_monitor(&format!("sendkey {key} 20"));
    }
    running.expect("installed etcd-0 on vda");
}
