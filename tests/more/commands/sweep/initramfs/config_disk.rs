//! Taking the node layer from a configuration disk.

use super::machine::{Machine, only};
use crate::support::fixtures::inputs::assert_says;
use imgbuild_base::Body;
use imgbuild_formats::config_disk;

const LAYER: &str = "/run/initramfs/boot/layers/20-b-1.squashfs";

/// Returns a clone of a template, with a configuration disk for a system with this command line.
fn clone(command_line: &str) -> Machine {
    let machine = Machine::new();
    let node = &machine.node;
    node.sh("cp /overlays/vm/board /board");
    node.edit_boot("rm layers/20-*; mkdir loader; echo quiet >loader/cmdline.txt");
    machine.disk("vdb", 1, "");
    let system =
        config_disk::identify_system(["00-base.squashfs"].into_iter(), command_line.as_bytes());
    let disk = config_disk::lay_out(system, "20-b-1.squashfs", &Body::new(vec![7; 2 << 16]));
    let file = fs_err::File::create(node.path("/srv/dev/vdb")).unwrap();
    disk.unwrap().write_sparse(&file).unwrap();
    machine
}

/// The wait ends with the tenth pause.
fn take_layer() -> String {
    only(
        "pauses=0; sleep() { pauses=$((pauses + 1)); [ $pauses -lt 10 ] || leave 9; }; check_board",
    )
}

#[test]
fn layer_is_complete_or_marked_as_incomplete() {
    let machine = clone("quiet\n");
    let retried = "the search for the disk is repeated";
    let is_complete = format!("tail -c 128K /srv/dev/vdb | cmp - {LAYER}");
    machine
        .scenario(&take_layer())
        .may_fail("insmod", "the machine may have no drive")
        .may_fail("cat /sys/bus", "devices come and go")
        .may_fail("dd if=/dev/vd", retried)
        .may_fail("tr -d", retried)
        .may_fail("sed ", retried)
        .may_fail("sha256sum", retried)
        .may_fail("cat /run/initramfs/boot/loader", retried)
        .always(
            "no partial layer would be mounted",
            &format!("[ ! -e {LAYER} ] || [ -e /run/initramfs/boot/COPYING.TMP ] || {is_complete}"),
        )
        .result(&format!("cksum <{LAYER}; ls /run/initramfs/boot/layers"))
        .sweep();
    machine.node.sh(&is_complete);
    assert_eq!(machine.run(&take_layer()).unwrap(), "");
}

#[test]
fn unsuitable_disks_change_nothing() {
    let damage = "echo x | dd of=/srv/dev/vdb bs=1 seek=70000 conv=notrunc";
    let second = "cp /srv/dev/vdb /srv/dev/vdc; mkdir /sys/block/vdc";
    for (command_line, change, problem) in [
        ("loud\n", "", "is for a different system"),
        ("quiet\n", damage, "/dev/vdb is damaged"),
        ("quiet\n", second, "2 configuration disks"),
        ("quiet\n", ": >/srv/dev/vdb", "no configuration disk"),
    ] {
        let machine = clone(command_line);
        let list = || machine.node.sh("ls -R /run/initramfs/boot");
        let before = list();
        machine.node.sh(change);
        assert_says(&machine.run(&take_layer()).unwrap_err(), &[problem]);
        assert_eq!(list(), before);
    }
}

#[test]
fn machine_with_data_takes_no_layer() {
    let machine = clone("quiet\n");
    (machine.node)
        .sh("cd /sys/block/vda; echo 1 >vda1/partition; mkdir vda2; echo 4096 >vda2/start; ln -s $PWD /sys/class/block");
    assert_eq!(machine.run(&take_layer()).unwrap(), "");
}
