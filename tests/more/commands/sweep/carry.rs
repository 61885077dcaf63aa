//! Copying files from RAM to /var.

use super::harness::Scenario;
use crate::support::nodes::sandbox::Sandbox;

const SYNC_STATE: &str = "/usr/lib/imgbuild/sync-state";
const SCRIPT: &str = "base/usr/lib/imgbuild/sync-state";
const IN_RAM: &str = "/run/initramfs/changes/upper/opt/app";
const CARRY: &str = "/var/lib/imgbuild/carry";

fn node_with_data() -> Sandbox {
    let node = Sandbox::empty();
    node.write(&format!("{IN_RAM}/db"), "precious\n");
    node
}

#[test]
fn making_the_first_copy() {
    let node = node_with_data();
    Scenario::agent(&node, "carry")
        .input("/opt/app\n")
        .result(&format!("cd {CARRY}; cat directories files/opt/app/db"))
        .may_fail("cp", "it is repeated")
        .stride(2)
        .sweep();
    assert_eq!(
        node.read(&format!("{CARRY}/files/opt/app/db")),
        "precious\n"
    );
}

#[test]
fn taking_over_the_copy() {
    let node = node_with_data();
    node.sh(&format!(
        "set -e; echo /opt/app | {SYNC_STATE} carry; rm -r {IN_RAM} /run/imgbuild/carrying
        mkdir -p /var/persist/opt/app; cd /var/persist/opt/app; echo older | tee db other"
    ));
    let files = "cat /var/persist/opt/app/* /var/lib/imgbuild/set-aside/*/opt/app/db";
    Scenario::new(
        &node,
        SCRIPT,
        &format!("exec {SYNC_STATE} carry </dev/null"),
    )
    .keeps("precious")
    .result(files)
    .stride(2)
    .sweep();
    assert_eq!(node.sh(files), "precious\nolder\nolder\n");
}

#[test]
fn setting_data_aside() {
    let node = node_with_data();
    let copies = "cat /var/lib/imgbuild/set-aside/[0-9]*/opt/app/db | uniq";
    Scenario::agent(&node, "set-aside")
        .result(copies)
        .may_fail("cp", "it is repeated")
        .stride(3)
        .sweep();
    assert_eq!(node.sh(copies), "precious\n");
}
