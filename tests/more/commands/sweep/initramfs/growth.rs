//! Growing the boot partition and its file system.

use super::machine::{Machine, only};
use crate::support::fixtures::inputs::assert_says;
use crate::support::must;
use crate::sweep::harness::Fault;
use imgbuild_base::{ByteSize, Epoch, Meta, Tree, TreePath};
use imgbuild_formats::fat;
use std::os::unix::fs::FileExt as _;
use std::process::Command;

const VOLUME: &str = "/srv/dev/vda1";
const PARTX: &str = "set -- $(sfdisk -ql -o sectors /dev/vda); echo $2 >/sys/block/vda/vda1/size";

/// Returns a machine with a used disk of `mib`. Its boot partition has 40 MiB, and tables for 64.
fn machine(mib: u32) -> Machine {
    let machine = Machine::new();
    let node = &machine.node;
    machine.disk("vda", mib, "echo 2048,40M | sfdisk -q $disk");
    node.stub("partx", PARTX);
    node.sh("cd /sys/block/vda/vda1; echo 1 >partition; echo 0 >ro");

    let (mut tree, path) = (Tree::new(), TreePath::new("data").unwrap());
    tree.put_file(path.clone(), Meta::root(0o644, Epoch::ZERO), "precious");
    let options = fat::VolumeOptions {
        volume_id: 1,
        label: "BOOT".parse().unwrap(),
        size: ByteSize::mib(40),
        epoch: Epoch::ZERO,
        hidden_sectors: 2048,
        last: vec![path],
    };
    let volume = fat::layout_growable(&tree, &options, ByteSize::mib(64)).unwrap();
    let file = fs_err::File::create(node.path(VOLUME)).unwrap();
    file.set_len(64 << 20).unwrap();
    let file = file.file();
    file.write_all_at(&vec![0xEE; 1100 << 10], 0).unwrap();
    for extent in volume.extents {
        file.write_all_at(&extent.bytes, extent.offset).unwrap();
    }
    machine
}

/// The kernel reads the table at each boot.
fn grow() -> String {
    only("(unset LD_PRELOAD; /usr/bin/partx); FILES=base; grow_boot")
}

/// Checks the file system, and that it fills a partition of `mib`.
#[track_caller]
fn assert_size(machine: &Machine, mib: u32) {
    let (node, sectors) = (&machine.node, mib * 2048);
    let table = node.sh("sfdisk -ql -o sectors /srv/dev/vda");
    assert_says(&table, &[&sectors.to_string()]);
    let report = node.sh(&format!("fsck.fat -nv {VOLUME}"));
    assert_says(&report, &[&format!(" {sectors} sectors total")]);
    assert!(!report.contains("differ"), "{report}");
    let mut read = Command::new("mtype");
    read.arg("-i").arg(node.path(VOLUME)).arg("::data");
    assert_eq!(must(&mut read), "precious");
}

#[test]
fn growing_to_an_eighth_of_the_disk() {
    let machine = machine(400);
    machine
        .scenario(&grow())
        .without(Fault::FullDisk)
        .stride(2)
        .always(
            "the file system is intact, and within its partition",
            "cd /srv/dev; set -- $(sfdisk -ql -o sectors vda) $(od -An -tu4 -j32 -N4 vda1)
            [ $3 -le $2 ] && fsck.fat -n vda1",
        )
        .result("cd /srv/dev; sfdisk -d vda; head -c 2M vda1 | cksum")
        .sweep();
    assert_size(&machine, 50);
    assert_eq!(machine.run(&grow()).unwrap(), "");
}

#[test]
fn growth_has_limits() {
    let follower = "mkdir ../vda2; echo 83968 >../vda2/start";
    let foreign = format!(
        "printf mkfs.fat | tee /tmp/name | dd of={VOLUME} bs=1 seek=3 conv=notrunc
        dd if=/tmp/name of={VOLUME} bs=1 seek=3075 conv=notrunc"
    );
    for (disk, change, expected) in [
        (8192, "", 64),
        (300, "", 40),
        (8192, follower, 40),
        (8192, "echo 1 >ro", 40),
        (8192, &foreign, 40),
    ] {
        let machine = machine(disk);
        let node = &machine.node;
        node.sh(&format!("cd /sys/block/vda/vda1; {change}"));
        machine.run(&grow()).unwrap();
        assert_size(&machine, expected);
    }
}
