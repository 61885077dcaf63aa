//! Boots `pi-3node` with the Pi 4's device tree, on the model `raspi4b` of Debian 13's QEMU.

use super::unreachable::await_boot_report;
use crate::support::fixtures::inputs::{assert_says, first_nodes};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::qemu::ChangedQemu;
use crate::support::vm::secured_node::shell_in;
use crate::support::{any_image, build, extract_boot, scratch, variant};

/// Adapts the card's tree to the model. QEMU itself removes Ethernet, PCIe and two more devices.
const ADAPT_TREE: &str = "cp boot/bcm2711-rpi-4-b.dtb tree
    # The model lacks these parts of HDMI, and the kernel panics when it touches the first.
    for node in interrupt-controller@7ef00100 clock@7ef00000 i2c@7ef04500 i2c@7ef09500; do
        fdtput -ts tree /soc/$node status disabled
    done
    # The kernel hangs once it enables the interrupt of the model's mini UART.
    fdtput -ts tree /soc/serial@7e215040 status disabled
    fdtput -r tree /soc/serial@7e201000/bluetooth
    fdtput -ts tree /chosen stdout-path serial0
    # It lacks the firmware's GPIO lines that power both SD controllers, and has the card on the one for Wi-Fi.
    fdtput -d tree /soc/mmc@7e300000 mmc-pwrseq
    fdtput -d tree /emmc2bus/mmc@7e340000 vqmmc-supply vmmc-supply
    # The only port for a network card is the USB-C one.
    fdtput -ts tree /soc/usb@7e980000 dr_mode host";

/// Turns the arguments for a Pi 3 into those for a Pi 4.
const START: &str = r#"words=()
    for word in "$@"; do
        case ${words[*]: -1}:$word in
            -dtb:*) word=$dir/tree ;;
            -m:*) word=2048 ;;
            -machine:raspi3b) word=raspi4b ;;
            -global:*) word=${word/bcm2837/bcm2838} ;;
            -serial:null) word=chardev:console ;;
            -serial:chardev:console) word=null ;;
        esac
        words+=("$word")
    done
    lib=$dir/qemu/usr/lib/$(uname -m)-linux-gnu
    [[ $* != *raspi3b* ]] ||
        exec "$lib"/ld-linux-* --library-path "$lib" "$dir/qemu/usr/bin/qemu-system-aarch64" "${words[@]}""#;

#[test]
fn single_member_becomes_healthy() {
    let _slot = boot_slots::machine();
    let (dir, work) = (scratch(), scratch());
    let dir = dir.path();
    let recipe = variant(dir, "pi-3node", "pi-3node", |text| {
        first_nodes(text, 1).to_owned()
    });
    let out = build(recipe.to_str().unwrap(), &dir.join("out"));
    extract_boot(&any_image(&out), &dir.join("boot"));
    shell_in(dir, ADAPT_TREE);
    shell_in(
        dir,
        "mmdebstrap --quiet --variant=extract --include=qemu-system-arm trixie qemu",
    );
    let script = format!("dir={}\n{START}", dir.display());
    let qemu = ChangedQemu::with_script("qemu-system-aarch64", &script);
    let options = ["--machine", "board"];
    let mut cluster = Cluster::start_by(qemu.imgbuild(), work.path(), &recipe, &out, &options);
    cluster.wait_healthy(&["pi-0"], 1500);
    cluster.put("pi-0", "key", "value");
    assert_eq!(cluster.get("pi-0", "key").as_deref(), Some("value"));
    assert_says(
        &await_boot_report(&cluster.disk("pi-0")),
        &["Model: Raspberry Pi 4 Model B"],
    );
    cluster.quit();
}
