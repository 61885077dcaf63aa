//! The Raspberry Pi recipes on QEMU's models of the boards, and on disks instead of SD cards.

use crate::support::fixtures::inputs::first_nodes;
use crate::support::vm::board::{boots_alone, forms_a_cluster};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::qemu::ChangedQemu;
use crate::support::{scratch, variant};

#[test]
fn a_pi_2() {
    boots_alone("pi-2node", "controller-0");
}

/// One node runs on the model of a Pi 3, the others on QEMU's faster generic machine.
#[test]
fn three_64_bit_pis() {
    forms_a_cluster("pi-3node", &["pi-0", "pi-1", "pi-2"], Some("pi-0"));
}

/// QEMU's model of the Pi 3 in 64 bits: SD card, the board's own kernel drivers, network by USB.
#[test]
fn an_sd_card_for_all_boards_boots_a_pi_3() {
    boots_alone("pi5-3node", "pi-0");
}

/// What a disk is attached to, in QEMU's words and in Linux': NVMe, a USB adapter of today, one of old.
const DISKS: [(&str, &str, &str); 3] = [
    ("", "nvme,serial=disk0", "/dev/nvme0n1p1"),
    (
        "qemu-xhci -device usb-uas,id=uas -device",
        "scsi-hd,bus=uas.0",
        "/dev/sda1",
    ),
    ("qemu-xhci -device", "usb-storage", "/dev/sda1"),
];

/// The recipe has no key for it, and the disk keeps its data when it moves.
#[test]
fn a_pi_starts_from_nvme_and_usb_disks() {
    const NODE: &str = "pi-0";
    let _turn = boot_slots::machine();
    let (dir, work) = (scratch(), scratch());
    let recipe = variant(dir.path(), "pi-3node", "pi-3node", |text| {
        first_nodes(text, 1).to_owned()
    });
    let out = dir.path().join("out");
    let (mut seen, mut kept) = (0, None);
    for (before, device, boot) in DISKS {
        let qemu = ChangedQemu::with_disks_on("qemu-system-aarch64", before, device);
        let mut cluster = Cluster::start_by(qemu.imgbuild(), work.path(), &recipe, &out, &[]);
        cluster.await_console(NODE, seen, &format!("booting from {boot}"), 600);
        cluster.wait_healthy(&[NODE], 900);
        assert_eq!(cluster.get(NODE, "disk"), kept);
        cluster.put(NODE, "disk", device);
        kept = Some(device.to_owned());
        seen = cluster.console(NODE).len();
        cluster.quit();
    }
}
