//! `set-up` without paths, which records the files that packages' scripts write.

use super::harness::Fault;
use super::recording_node::{BOOT, SET_UP, node_with, sweep_installation_and_upgrade};
use crate::support::nodes::sandbox::Sandbox;

fn boot(node: &Sandbox, version: u32) {
    node.sh(&format!(
        "set -e; {BOOT}; echo {version} >/etc/version; {SET_UP}"
    ));
}

/// tests/long/builds/scripts/sweep has all cases, which take minutes.
#[test]
fn recording_an_installation_and_an_upgrade() {
    sweep_installation_and_upgrade(|scenario| scenario.without(Fault::Failure).stride(9));
}

#[test]
fn twelve_versions_keep_the_key_and_five_records() {
    let node = node_with(
        "od -N8 /dev/urandom >'a key'",
        "cat /etc/version | tee version >>/var/runs",
    );
    boot(&node, 1);
    let key = node.read("/etc/app/a key");
    for version in (2..=12).chain([11, 8, 12, 12]) {
        boot(&node, version);
        assert_eq!(node.read("/etc/app/version"), format!("{version}\n"));
        assert_eq!(node.read("/etc/app/a key"), key);
    }
    assert_eq!(
        node.sh("wc -l </var/runs; ls /var/lib/imgbuild-setup/app | wc -l"),
        "12\n5\n"
    );
}

#[test]
fn record_never_hides_a_new_file_of_the_image() {
    let first = "chmod 700 program; echo edited >>conffile; rm -r dir; mkdir dir; ln -s own link";
    let node = node_with(first, "grep -q added shared || echo added >>shared");
    node.write("/opt/image/dir/old", "");
    for image in ["a", "a", "b", "b", "a"] {
        node.sh(&format!(
            "cd /opt/image; echo {image} | tee program shared conffile; \
             cp -aT . /run/initramfs/layers/base/etc/app"
        ));
        boot(&node, 1);
        assert_eq!(
            node.sh("cd /etc/app; stat -c %a program; ls dir; cat program shared conffile link"),
            format!("700\n{image}\n{image}\nadded\na\nedited\nrecipe\n")
        );
    }
}

#[test]
fn file_that_is_made_at_each_boot_does_not_outdate_a_record() {
    let node = node_with("true", "echo mine >generated; echo ran >>/var/runs");
    for content in ["first", "second"] {
        node.sh(&format!(
            "set -e; {BOOT}; echo {content} >/etc/app/generated; {SET_UP}"
        ));
    }
    assert_eq!(node.read("/var/runs"), "ran\n");
}

#[test]
fn files_outlast_the_persistence_of_their_directory() {
    let node = node_with("echo new | tee /etc/keys/key /etc/keys/unwanted", "true");
    node.sh("mkdir /var/keys; mount --mkdir --bind /var/keys /etc/keys");
    boot(&node, 1);
    node.sh("rm /etc/keys/unwanted");
    boot(&node, 2);
    assert_eq!(node.sh("ls /var/keys; umount /etc/keys"), "key\n");
    boot(&node, 2);
    assert_eq!(node.read("/etc/keys/key"), "new\n");
}
