//! Formatting a data disk. Mounts are stand-ins, so `sync-state` has nothing to do.

use super::harness::{Fault, Scenario};
use crate::support::nodes::data_disks::{DISKS, DiskNode, UUID};
use crate::support::nodes::sandbox::Sandbox;

const VERDICT: &str = r"cd /srv/dev; ls /var/lib/imgbuild/disks
    for disk in vdb vdc; do
        blkid -p -o value -s UUID -s LABEL $disk; dd if=$disk skip=57344 count=1 | tr -d '\0'
    done";

/// Returns a node with a blank disk, and one with foreign data.
fn create_node() -> DiskNode {
    let machine = DiskNode::without_devices();
    machine.attach("vdb", 32, "");
    machine.attach("vdc", 32, "echo precious | dd of=$disk conv=notrunc");
    for program in ["resize2fs", "/usr/lib/imgbuild/sync-state"] {
        machine.node.stub(program, "");
    }
    let node = &machine.node;
    node.sh("cp /usr/bin/mount /opt");
    node.stub("mount", r#"[ "$1" = --mkdir ] || exec /opt/mount "$@""#);
    machine
}

/// Runs a command with the node's devices.
fn wrap_command(command: &str) -> String {
    format!("exec unshare --mount sh -c 'mount --bind /srv/dev /dev && exec {command}'")
}

fn sweep_format(scenario: Scenario<'_>) {
    scenario
        .reboots()
        .without(Fault::FullDisk)
        .always(
            "foreign data stays",
            "head -c 9 /srv/dev/vdc | grep -q precious",
        )
        .result(VERDICT)
        .may_fail("lsblk", "the kernel's serial number is enough")
        .sweep();
}

#[test]
fn formatting_a_data_disk() {
    let machine = create_node();
    let command = wrap_command(&format!("{DISKS} prepare data"));
    let mut scenario = Scenario::new(&machine.node, "node/disks", &command)
        .may_fail("resize2fs", "the disk works at its old size");
    for step in ["blkid", "dd if=/dev/vd", "head", "tr -d", "wc"] {
        scenario = scenario.may_fail(step, "the disks are examined again");
    }
    sweep_format(scenario);
    let verdict = machine.node.sh(VERDICT);
    assert_eq!(verdict, format!("{UUID}\nimgbuild\n{UUID}\n"));
}

#[test]
fn replacing_an_encrypted_data_disk() {
    let machine = create_node();
    machine.encrypt();
    let record = format!("/var/lib/imgbuild/disks/{UUID}");
    machine.node.write(&record, "");
    let agent = "env SSH_ORIGINAL_COMMAND=\"replace-disk data\" /usr/lib/imgbuild/agent";
    let (replace, boot) = (
        wrap_command(agent),
        wrap_command(&format!("{DISKS} prepare data")),
    );
    let scenario = Scenario::new(&machine.node, "agent replace-disk", &replace)
        .boot("rm -f /srv/dev/mapper/*")
        // A second request is refused if the first one has got far enough.
        .again(&format!("({replace}); {boot}"))
        .stride(2);
    sweep_format(scenario);
}

#[test]
fn replacing_the_key_of_encrypted_disks() {
    const OPENED: &str = "for key in old-key new-key; do for disk in state data; do
        printf $key | cryptsetup open --test-passphrase --key-file - /srv/$disk && echo $key $disk; done; done; :";
    let node = Sandbox::empty();
    let real = node.import_program("/usr/sbin/cryptsetup");
    node.stub(
        "cryptsetup",
        &format!(r#"exec {real} --disable-locks "$@""#),
    );
    node.stub(DISKS, "echo data-disk d mounted 1 1 /srv/data encrypted /d");
    node.write("/run/imgbuild/encrypted", "key /srv/state\n");
    node.sh("for disk in /srv/state /srv/data; do truncate -s 3M $disk; printf old-key |
        cryptsetup luksFormat -q --offset 4096 --pbkdf pbkdf2 --pbkdf-force-iterations 1000 $disk -; done");
    let sweep = |scenario: Scenario<'_>, own: &str, other: &str| {
        node.write("/usr/lib/imgbuild/state-key", own);
        let opens = format!("[ $({{ {OPENED}; }} | grep -c {own}) = 2 ]");
        let scenario = scenario.input(other).without(Fault::FullDisk);
        scenario
            .always("the node's key opens both", &opens)
            .result(OPENED)
            .sweep();
    };
    sweep(Scenario::agent(&node, "add-key"), "old-key", "new-key");
    assert_eq!(node.sh(OPENED).lines().count(), 4);
    sweep(Scenario::agent(&node, "remove-key"), "new-key", "old-key");
    node.sh("! printf new-key | SSH_ORIGINAL_COMMAND=remove-key /usr/lib/imgbuild/agent");
    assert_eq!(node.sh(OPENED), "new-key state\nnew-key data\n");
}
