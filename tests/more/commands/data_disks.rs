//! Data disks: finding, formatting and replacing them, and the image's files on them.

use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::data_disks::{DISKS, DiskNode, UUID};
use imgbuild_operate::node::{DiskState, NodeDisk};

const FORMATTING: &str = "creating the file system";
const DATA: &str = "/var/lib/app/database";
const OTHER_UUID: &str = "99999999-2222-3333-4444-555555555555";
const FINGERPRINT: &str = "cd /dev; stat -c '%n %y' vd*";

/// Returns a node whose disk `vdb` has data.
fn start_used_node(is_encrypted: bool) -> DiskNode {
    let machine = DiskNode::with_mounts();
    if is_encrypted {
        machine.encrypt();
    }
    machine.attach("vdb", 160, "");
    assert_says(&machine.boot().unwrap(), &[FORMATTING]);
    machine.node.write(DATA, "precious");
    machine.power_off();
    machine
}

#[track_caller]
fn assert_boots_with_data(machine: &DiskNode) {
    let output = machine.boot().unwrap();
    assert!(!output.contains(FORMATTING), "{output}");
    assert_eq!(machine.node.read(DATA), "precious");
}

/// Asserts that the boot fails without writing to any disk.
#[track_caller]
fn assert_refuses(machine: &DiskNode, words: &[&str]) {
    machine.power_off();
    let before = machine.node.sh(FINGERPRINT);
    assert_says(&machine.boot().unwrap_err(), words);
    assert_eq!(machine.node.sh(FINGERPRINT), before);
}

fn query_disk(machine: &DiskNode) -> NodeDisk {
    machine.node.state().data_disks.remove(0)
}

#[test]
fn new_disk_gets_the_images_files_and_follows_the_image() {
    let machine = start_used_node(false);
    let node = &machine.node;
    assert_boots_with_data(&machine);
    let list = "cd /var/lib/app; stat -c %u .; ls -A; cat version";
    assert_eq!(node.sh(list), "7\ncache\ndatabase\nversion\n1\n");
    let usage = query_disk(&machine).usage.unwrap();
    assert_eq!(usage.device, "/dev/vdb");
    assert_eq!(node.call("well", ""), "well\n");

    node.sh("echo 2 >/image/var/lib/app/version; umount /var/lib/app");
    assert_says(&node.call("well", ""), &["data is not mounted"]);
    assert_eq!(node.sh("ls -A /var/lib/app"), "");
    assert_boots_with_data(&machine);
    assert_eq!(node.read("/var/lib/app/version"), "2\n");

    node.sh("echo 3 >/image/var/lib/app/version; echo own >/var/lib/app/version");
    assert_boots_with_data(&machine);
    assert!(node.state().kept.contains("/var/lib/app/version"));
    node.sh("/usr/lib/imgbuild/sync-state reset /var/lib/app/version");
    assert_boots_with_data(&machine);
    assert_eq!(node.read("/var/lib/app/version"), "3\n");
}

#[test]
fn damaged_superblock_is_repaired() {
    let machine = start_used_node(false);
    machine.attach("vda", 40, "");
    let erase = "dd if=/dev/zero of=/dev/vdb bs=4096 count=1 conv=notrunc";
    machine.node.sh(erase);
    assert_boots_with_data(&machine);
}

#[test]
fn swapped_disks_keep_their_paths() {
    let machine = DiskNode::with_mounts();
    let node = &machine.node;
    node.sh("mkdir /image/var/lib/logs");
    machine.set_table(&format!(
        "data {UUID} /var/lib/app\nlogs {OTHER_UUID} /var/lib/logs S-vdb\n"
    ));
    machine.attach("vdb", 40, "");
    machine.attach("vdc", 40, "");
    machine.boot().unwrap();
    assert_eq!(query_disk(&machine).usage.unwrap().device, "/dev/vdc");
    node.write(DATA, "precious");
    machine.power_off();
    node.sh("cd /dev; mv vdb old; mv vdc vdb; mv old vdc");
    assert_boots_with_data(&machine);
    assert_eq!(query_disk(&machine).usage.unwrap().device, "/dev/vdb");
    assert_eq!(node.sh("ls /var/lib/logs"), "");
}

#[test]
fn missing_disk_is_replaced_only_on_request() {
    for is_encrypted in [false, true] {
        let machine = start_used_node(is_encrypted);
        let node = &machine.node;
        let replace = |selector: &str| {
            let output = node.try_call(&[], "replace-disk data", selector.as_bytes());
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
        };
        assert_says(&replace(""), &["is not missing"]);
        node.sh("mv /dev/vdb /dev/old");
        machine.attach("vdb", 40, "");
        machine.attach("vdc", 40, "");
        assert_refuses(&machine, &["data is missing", "replace-disk"]);
        assert_eq!(query_disk(&machine).state, DiskState::Missing);

        assert_says(&replace(""), &["/dev/vdb and /dev/vdc are blank"]);
        assert!(replace("S-vdc").starts_with("/dev/vdc\n"));
        assert_eq!(query_disk(&machine).state, DiskState::Replaced);
        machine.boot().unwrap();
        assert_eq!(node.sh("ls /var/lib/app"), "cache\nversion\n");
        assert_eq!(query_disk(&machine).is_encrypted, is_encrypted);

        machine.power_off();
        machine.attach("vdb", 160, "mv /dev/old $disk");
        assert_refuses(&machine, &["/dev/vdb and /dev/vdc", "detach"]);
    }
}

#[test]
fn foreign_disk_is_never_formatted() {
    let machine = DiskNode::with_mounts();
    machine.attach("vdc", 40, "");
    machine.set_table(&format!("data {UUID} /var/lib/app S-vdb"));
    let of_other_node = format!("mkfs.ext4 -q -b 4096 -U {OTHER_UUID} -L imgbuild $disk");
    let damaged = format!("{of_other_node}; dd if=/dev/zero of=$disk bs=1M count=1 conv=notrunc");
    for content in [
        "echo , | sfdisk -q -X gpt $disk",
        "mkfs.fat -I $disk",
        "echo data | dd of=$disk seek=2000 conv=notrunc",
        &of_other_node,
        &damaged,
    ] {
        machine.attach("vdb", 160, content);
        assert_refuses(&machine, &["/dev/vdb contains", "only a blank disk"]);
        let refused = machine.try_script(&format!("{DISKS} replace data"));
        assert_says(&refused.unwrap_err(), &["/dev/vdb contains"]);
    }
}

#[test]
fn new_disk_that_is_not_blank_is_named_with_the_command_that_erases_it() {
    for content in [
        "head -c 40M /dev/urandom >$disk",
        "echo , | sfdisk -q -X gpt $disk",
    ] {
        let machine = DiskNode::with_mounts();
        machine.attach(
            "vda",
            40,
            "echo , | sfdisk -q $disk; mount --mkdir -t tmpfs /dev/vda1 /run/system",
        );
        machine.attach("vdb", 40, content);
        let message = machine.boot().unwrap_err();
        assert!(
            message.contains("/dev/vdb contains") && !message.contains("vda"),
            "{message}"
        );
        let erase = message
            .split_once("erase it: ")
            .unwrap()
            .1
            .lines()
            .next()
            .unwrap();
        // blkdiscard needs a block device.
        let erase = erase.replace("/dev/vdb", "$loop");
        let script = format!(
            "set -e; loop=$(losetup -f --show /dev/vdb); trap 'losetup -d $loop' EXIT; {erase}"
        );
        machine.try_script(&script).unwrap();
        assert_says(&machine.boot().unwrap(), &[FORMATTING]);
    }
}

#[test]
fn reflashed_system_keeps_the_disk() {
    for is_encrypted in [false, true] {
        let machine = start_used_node(is_encrypted);
        machine.node.sh("rm -r /var/lib");
        machine.attach("vda", 40, "");
        assert_boots_with_data(&machine);
        machine.power_off();
        machine.node.sh("rm /dev/vdb");
        assert_refuses(&machine, &["data is missing"]);
    }
}

#[test]
fn encrypted_node_refuses_a_disk_that_would_expose_data() {
    let machine = start_used_node(false);
    machine.encrypt();
    assert_refuses(&machine, &["/dev/vdb is not encrypted"]);
    let format = format!(
        "cryptsetup -q luksFormat --uuid {UUID} --pbkdf pbkdf2 --pbkdf-force-iterations 1000 $disk"
    );
    let weak = format!("{format} --cipher aes-cbc-plain --key-file /usr/lib/imgbuild/state-key");
    machine.attach("vdb", 40, &weak);
    assert_refuses(&machine, &["does not use aes-xts-plain64"]);
    machine.attach("vdb", 40, &format!("{format} --key-file /etc/hostname"));
    assert_refuses(&machine, &["key does not open /dev/vdb"]);
}

#[test]
fn interrupted_format_is_repeated() {
    let machine = DiskNode::with_mounts();
    let node = &machine.node;
    node.sh("cp /usr/sbin/mkfs.ext4 /opt");
    // mkfs.ext4 writes its signature last.
    node.stub(
        "mkfs.ext4",
        r#"/opt/mkfs.ext4 "$@" || exit; rm /run/cut 2>/dev/null || exit 0
        dd if=/dev/zero of=/dev/vdb count=8 conv=notrunc; kill -9 $PPID"#,
    );
    for mib in [32, 192, 256, 512, 50_000] {
        machine.attach("vdb", mib, "touch /run/cut; rm -rf /var/lib/imgbuild");
        assert_says(&machine.boot().unwrap_err(), &[FORMATTING]);
        assert_says(&machine.boot().unwrap(), &[FORMATTING]);
        machine.power_off();
    }
}

#[test]
fn disk_hides_the_images_files_but_never_data() {
    let machine = DiskNode::with_mounts();
    let node = &machine.node;
    machine.set_table("");
    machine.boot().unwrap();
    machine.set_table(&format!("data {UUID} /var/lib/app"));
    machine.attach("vdb", 40, "");
    node.write(DATA, "precious");
    assert_refuses(&machine, &["would hide data", DATA]);
    node.sh(&format!("rm {DATA}; echo own >/var/lib/app/version"));
    assert_refuses(&machine, &["would hide data", "/var/lib/app/version"]);
    node.sh("echo 1 >/var/lib/app/version; echo 2 >/image/var/lib/app/version");
    for _ in 0..2 {
        machine.boot().unwrap();
    }
    machine.set_table("");
    machine.boot().unwrap();
    assert_eq!(node.read("/var/lib/app/version"), "2\n");
}
