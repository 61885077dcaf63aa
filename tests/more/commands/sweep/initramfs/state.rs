//! The disk of /var. Only what is proven blank is ever formatted.

use super::machine::{Machine, only};
use crate::support::fixtures::inputs::assert_says;
use crate::support::must;
use crate::sweep::harness::Fault;
use std::process::Command;

const PLAIN: &str = "imgbuild.state=/dev/vdb";
const ENCRYPTED: &str = "imgbuild.state=/dev/vdb imgbuild.encrypt=key";
const FORMATTING: &str = "creating the file system";
const HYPERVISOR_KEY: &str = "/sys/firmware/qemu_fw_cfg/by_name/opt/imgbuild/state-key/raw";

/// A /var as every version has created it, with a file.
const USED: &str = "mkdir -p /tmp/files; echo precious >/tmp/files/data
    mkfs.ext4 -q -b 4096 -i 65536 -J size=4 -L state-new -d /tmp/files $disk; e2label $disk state";
const LOSE_SUPERBLOCK: &str = "dd if=/dev/zero of=$disk bs=4096 count=1 conv=notrunc";
const BOOT_TABLE: &str = "echo 2048,2048 | sfdisk -q $disk";

fn damage_backup(block: u32) -> String {
    format!("printf x | dd of=$disk bs=1 seek=$(({block} * 4096 + 200)) conv=notrunc")
}

fn has_data(machine: &Machine, disk: &str) -> bool {
    let image = machine.node.path(&format!("/srv/dev/{disk}"));
    must(Command::new("debugfs").args(["-R", "cat data"]).arg(image)) == "precious\n"
}

/// Returns a script that checks a file system, and prints its label and any claim.
fn verdict(disk: &str) -> String {
    format!(
        "cd /srv/dev; e2fsck -fn {disk} >/dev/null && e2label {disk}
        dd if={disk} skip=57344 count=1 | tr -d '\\0'"
    )
}

#[test]
fn refuses_a_disk_that_is_not_blank() {
    let machine = Machine::with_cryptsetup();
    let beyond_repair = format!("{USED}; {LOSE_SUPERBLOCK}; {}", damage_backup(32768));
    for content in [
        "echo , | sfdisk -q -X gpt $disk",
        "echo , | sfdisk -q -X dos $disk",
        "mkfs.fat -I $disk",
        "echo data | dd of=$disk seek=2000 conv=notrunc",
        &beyond_repair,
    ] {
        for options in [PLAIN, ENCRYPTED] {
            machine.disk("vdb", 200, &format!("{content}; touch -d @1 $disk"));
            machine.options(options);
            assert_says(&machine.boot().expect_err(content), &["not changing it"]);
            assert_eq!(machine.node.sh("stat -c %Y /srv/dev/vdb"), "1\n");
        }
    }
}

#[test]
fn repairs_the_superblock_from_any_backup() {
    let machine = Machine::new();
    machine.options("imgbuild.state=other-disk");
    machine.disk("vdb", 40, "");
    let erase_backup = format!("{LOSE_SUPERBLOCK} seek=32768");
    for damage in ["", &damage_backup(32768), &erase_backup] {
        machine.disk("vdc", 450, &format!("{USED}; {LOSE_SUPERBLOCK}; {damage}"));
        let console = machine.boot().unwrap();
        assert!(has_data(&machine, "vdc"), "{console}");
        assert_eq!(machine.node.sh(&verdict("vdc")), "state\n");
    }
}

#[test]
fn formats_again_after_an_interrupted_format() {
    let machine = Machine::with_cryptsetup();
    // Both programs write their signature last.
    let interrupted = r#"chroot() {
        shift 3; /usr/bin/env "$@" || return
        case "$*" in mkfs* | *luksFormat*)
            dd if=/dev/zero of=/dev/vdb count=$SECTORS conv=notrunc; leave 9
        esac
    }; . /init"#;
    for (mib, options) in [
        (31, PLAIN),
        (192, PLAIN),
        (512, "imgbuild.state=other-disk"),
        (500_000, PLAIN),
    ] {
        machine.disk("vdb", mib, "");
        machine.options(options);
        let console = machine.run(&format!("SECTORS=8; {interrupted}"));
        assert_says(&console.unwrap_err(), &[FORMATTING]);
        assert_says(&machine.boot().unwrap(), &[FORMATTING]);
        assert!(!machine.boot().unwrap().contains(FORMATTING));
    }
    machine.disk("vdb", 32, "");
    machine.options(ENCRYPTED);
    let console = machine.run(&format!("SECTORS=64; {interrupted}"));
    assert_says(&console.unwrap_err(), &["encrypting"]);
    assert_says(&machine.boot().unwrap(), &["encrypting", FORMATTING]);

    machine.node.write(HYPERVISOR_KEY, "ABCDE FGHIJ\n");
    assert!(!machine.boot().unwrap().contains(FORMATTING));
    let node = &machine.node;
    node.sh(&format!("disk=/srv/dev/dm-0; {LOSE_SUPERBLOCK}"));
    assert_says(&machine.boot().unwrap_err(), &["not changing it"]);
}

#[test]
fn used_card_starts_from_scratch_after_dd() {
    let machine = Machine::new();
    machine.disk("old", 400, USED);
    let copy = "dd if=/srv/dev/old of=$disk bs=64K seek=32 conv=notrunc,sparse";
    machine.disk("vda", 402, &format!("{BOOT_TABLE}; {copy}"));
    // The kernel reads the table at each boot.
    let script = only("(unset LD_PRELOAD; /usr/bin/partx); state_partition");
    machine
        .scenario(&script)
        .result("sfdisk -d /srv/dev/vda; dd if=/srv/dev/vda skip=61440 count=1 | cksum")
        .sweep();
    let node = &machine.node;
    node.sh("cd /srv/dev; dd if=vda of=vda2 bs=64K skip=32 conv=sparse");
    assert_says(&machine.boot().unwrap(), &[FORMATTING]);
    assert!(!has_data(&machine, "vda2"));
    assert_eq!(node.sh(&verdict("vda2")), "state\n");
}

#[test]
fn growing_the_partition() {
    let machine = Machine::new();
    machine.disk("vda", 40, BOOT_TABLE);
    machine.run(&only("state_partition")).unwrap();
    machine.node.sh(
        "cd /srv/dev; truncate -s 50M vda; echo 102400 >/sys/block/vda/size
        echo precious | dd of=vda seek=4096 conv=notrunc",
    );
    let read = "dd if=/srv/dev/vda skip=4096 count=1 | grep -q precious";
    machine
        .scenario(&only("state_partition"))
        .always("the partition keeps its data", read)
        .result("sfdisk -d /srv/dev/vda")
        .may_fail("partx", "the kernel reads the table at the next boot")
        .sweep();
    assert_eq!(machine.node.read("/sys/block/vda/vda2/size"), "98304\n");
}

#[test]
fn formatting_a_blank_disk() {
    let machine = Machine::new();
    machine.disk("vdb", 32, "");
    machine
        .scenario(&only("STATE=/dev/vdb; mount_file_system"))
        .result(&verdict("vdb"))
        .may_fail("resize2fs", "/var works at its old size")
        .sweep();
    assert_eq!(machine.node.sh(&verdict("vdb")), "state\n");
}

#[test]
fn repairing_a_used_disk() {
    let machine = Machine::new();
    machine.disk("vdb", 160, &format!("{USED}; {LOSE_SUPERBLOCK}"));
    machine
        .scenario(&only("STATE=/dev/vdb; mount_file_system"))
        .without(Fault::FullDisk)
        // Formatting would change the UUID.
        .result(&format!("blkid -p /srv/dev/vdb; {}", verdict("vdb")))
        .may_fail("resize2fs", "/var works at its old size")
        .sweep();
    assert!(has_data(&machine, "vdb"));
}

#[test]
fn choosing_among_other_disks() {
    let machine = Machine::new();
    machine.disk("vdb", 32, "");
    machine.disk("vdc", 32, USED);
    let script = "state_disk || fail none; mount_file_system";
    let irrelevant = "the state disk is found anyway";
    machine
        .scenario(&only(script))
        .without(Fault::PowerCut)
        .without(Fault::FullDisk)
        .result("blkid -p /srv/dev/vdb; blkid -p /srv/dev/vdc")
        .may_fail("*/dev/vdb", irrelevant)
        .may_fail("resize2fs", "/var works at its old size")
        .sweep();
    assert!(has_data(&machine, "vdc"));
}

#[test]
fn encrypting_a_blank_disk() {
    let machine = Machine::with_cryptsetup();
    machine.disk("vdb", 32, "");
    machine.options(ENCRYPTED);
    machine.node.write(HYPERVISOR_KEY, "abcde-fghij");
    // The file system has its own scenarios.
    let script = "find_hardware() { false; }; make_file_system() { :; }; mount_file_system() { :; }
        mkdir /run/imgbuild; LAYER_COUNT=0; mount_encrypted; mount_private_layers; finish_encrypted";
    let only_a_copy = "the inbox is a copy in memory";
    machine
        .scenario(&only(script))
        .without(Fault::FullDisk)
        .stride(2)
        .always(
            "the node's layer exists",
            "grep -qs hsqs /run/initramfs/boot/layers/20-* /var/lib/imgbuild/private/*",
        )
        .result(
            "blkid -p /srv/dev/vdb; dd if=/srv/dev/vdb skip=57344 count=1 | cksum
            ls /run/initramfs/boot/layers; grep -r '' /var/lib/imgbuild",
        )
        .may_fail(
            "dd if=*20-a.squashfs",
            "mounting shows whether it is erased",
        )
        .may_fail("umount", only_a_copy)
        .may_fail("losetup", only_a_copy)
        .may_fail("sed -n s|:", only_a_copy)
        .sweep();
}
