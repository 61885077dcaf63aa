//! Boots the Raspberry Pi recipes on QEMU's board models, and from disks instead of SD cards.

use crate::support::fixtures::inputs::first_nodes;
use crate::support::vm::board::{boots_alone, forms_a_cluster};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::qemu::ChangedQemu;
use crate::support::{scratch, variant};

#[test]
fn boots_a_pi_2() {
    boots_alone("pi-2node", "controller-0");
}

/// One node runs on the Pi 3 model, the others on QEMU's faster generic machine.
#[test]
fn three_64_bit_pis_form_a_cluster() {
    forms_a_cluster("pi-3node", &["pi-0", "pi-1", "pi-2"], Some("pi-0"));
}

/// Uses QEMU's 64-bit Pi 3 model, with an SD card, the board's own kernel drivers and USB
/// networking.
#[test]
fn multi_board_sd_card_boots_a_pi_3() {
    boots_alone("pi5-3node", "pi-0");
}

/// Disk attachments as QEMU arguments and the resulting Linux device: NVMe, a modern USB adapter
/// and a legacy one.
const DISKS: [(&str, &str, &str); 3] = [
    ("", "nvme,serial=disk0", "/dev/nvme0n1p1"),
    (
        "qemu-xhci -device usb-uas,id=uas -device",
        "scsi-hd,bus=uas.0",
        "/dev/sda1",
    ),
    ("qemu-xhci -device", "usb-storage", "/dev/sda1"),
];

/// This needs no recipe setting, and the data survives moving the disk between adapters.
#[test]
fn pi_boots_from_nvme_and_usb_disks() {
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
