//! Writing a node's image from a rescue system or an ISO.

use super::harness::{Fault, Scenario};
use crate::support::nodes::file_disks::{FileDisks, Tools, disk_command};
use imgbuild_formats::install_plan::OldData;

#[test]
fn installing_on_a_blank_disk() {
    let machine = FileDisks::new();
    let arguments = "write disk=sdx identity=S-sdx::2097152";
    let (command, input) = disk_command(Tools::Debian, OldData::Leave, arguments);
    machine.attach("disk sdx 2");
    let is_whole_or_unbootable = |_: &_| {
        let disk = machine.bytes("sdx");
        let is_whole = disk[17408] == 1 && disk[(1 << 20) + 69_999] == 2;
        (is_whole || disk[510..512] == [0, 0])
            .then_some(())
            .ok_or("a partial disk would boot".to_owned())
    };
    Scenario::new(&machine.node, "install/disk", &command)
        .input(input)
        // A block device has no file system that could fill up.
        .without(Fault::FullDisk)
        .check(is_whole_or_unbootable)
        .result("cksum /srv/sdx")
        .may_fail("dd if=", "the chosen disk is examined a second time")
        .sweep();
}
