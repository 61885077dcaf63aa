//! The scripts that keep space free. `space.rs` runs them with real etcd.

use super::harness::{Fault, Scenario};
use crate::limits::{LIMITS, member};
use crate::support::nodes::sandbox::Sandbox;

const SPACE: &str = "/usr/lib/imgbuild/space";

/// The scripts keep no reserve in a tmpfs, which the sweep uses for disks.
fn hide_tmpfs(node: &Sandbox) {
    node.sh("cp /usr/bin/stat /opt/stat");
    node.stub(
        "stat",
        r#"case $3 in *%t) format=${3%?t}ef53; shift 3; set -- -f -c "$format" "$@" ;; esac
        exec /opt/stat "$@""#,
    );
}

#[test]
fn preparing_the_start_of_etcd() {
    let node = member("", 200, 210);
    let log = "/var/lib/etcd/member/wal/0000000000000000-0000000000000000.wal";
    node.write(log, "acknowledged");
    node.sh(&format!(
        "touch {log}.broken /var/lib/etcd/member/wal/1.tmp"
    ));
    Scenario::new(&node, "etcd/limits", &format!("{LIMITS} start"))
        .keeps("acknowledged")
        .observe("cat /run/imgbuild-etcd/environment")
        .optional("ln -s /dev/null", "etcd may have nothing to repair")
        .optional(
            "mv /var/lib/etcd/imgbuild-quota",
            "the next start records it",
        )
        .optional("etcd-snapshot-release", "etcd must start anyway")
        // It changes the disk's size, and so the limits.
        .without(Fault::FullDisk)
        .sweep();
}

#[test]
fn taking_and_releasing_the_nodes_reserve() {
    let node = Sandbox::empty();
    hide_tmpfs(&node);
    node.sh("mount -o remount,size=32M /var");
    Scenario::new(
        &node,
        "base/usr/lib/imgbuild/space",
        &format!("{SPACE} boot"),
    )
    .result("ls -s /var/.reserve; cat /run/systemd/journald.conf.d/*")
    .optional("fallocate", "its timer tries again")
    .without(Fault::FullDisk)
    .sweep();
    node.sh("cat /dev/zero >/var/hog || :");
    assert_eq!(
        node.call("record", "failed a.service\n"),
        "failed a.service\n"
    );
    assert_eq!(node.sh("stat -c %s /var/.reserve"), "3670016\n");
    node.sh(&format!("rm /var/hog; {SPACE} reserve"));
    assert_eq!(node.sh("stat -c %s /var/.reserve"), "4194304\n");
}
