//! The update script with the real agent, and with stand-ins for etcd and the web server.

use super::machine::{Machine, Release};
use super::switch::{layer, squash};
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::sandbox::{AGENT, Sandbox};
use imgbuild_base::{Body, Digest};

/// With a window of no length, the script gives up instead of waiting.
pub(crate) const LOOK: &str = "/usr/local/lib/imgbuild/update look 0";
pub(crate) const JUDGE: &str = "/usr/local/lib/imgbuild/update judge";
pub(crate) const PUBLISH: &str = "/usr/local/lib/imgbuild/update publish";
pub(crate) const KEYS: &str = "/etcd/imgbuild/updates";

/// Creates the node `a`, with a healthy peer `b` and a new release to install.
pub(crate) fn node() -> Sandbox {
    let node = Machine::Uefi.node();
    node.sh(&format!(
        r"set -e; mkdir -p /usr/local/lib/imgbuild {KEYS}/node {KEYS}/bad {KEYS}/health
        cd /usr/local/lib/imgbuild; cp -r /overlays/updates/update* .
        printf 'node a\ncluster home\nurl /web\nkey k\npeer b\n' >updates
        printf '600\n: >/srv/after\n' >after-restart
        touch -d @0 {AGENT}; : >/run/calls
        echo nothing >/etcd/failing; echo 6 >/etcd/modified; printf well >{KEYS}/health/b"
    ));
    let list = Release::of(&Machine::Uefi.system(0, 1)).list;
    node.write(&format!("/web/files/{}", Digest::of(b"base 1")), "base 1");
    node.write("/web/nodes/a", &list);
    node.sh("cd /web; sha256sum nodes/a >SHA256SUMS; : >SHA256SUMS.minisig");
    node.stub(
        "curl",
        r#"shift $(($# - 1)); read -r _ _ url; exec cp "$url" "$1""#,
    );
    node.stub("minisign", "");
    node.stub("etcdctl", include_str!("etcdctl.sh"));
    node.stub("sleep", r#"echo "sleep $1" >>/run/log"#);
    node
}

/// Uses up the boot attempt of generation 1, and runs `generation`.
pub(crate) fn boot(node: &Sandbox, generation: u32) {
    Machine::Uefi.boot(node);
    if generation == 0 {
        Machine::Uefi.boot(node);
    } else {
        // The sweep copies the node's files, and cannot copy a pipe.
        node.sh("cd /run/imgbuild; rm trial; : >trial");
    }
}

pub(crate) fn holds_lock(node: &Sandbox) -> bool {
    node.path(&format!("{KEYS}/turn")).exists()
}

#[track_caller]
fn assert_does_not_restart(node: &Sandbox, why: &str) {
    assert_says(&node.sh(LOOK), &[why]);
    assert!(!node.read("/run/calls").contains("reboot") && !holds_lock(node));
}

#[test]
fn failed_query_is_a_reason_to_wait() {
    let node = node();
    for query in [
        "alarm list",
        "member list",
        "lease grant",
        "get --print-value-only imgbuild/updates/bad",
        "get -w json imgbuild/updates/health",
    ] {
        node.write("/etcd/failing", &format!("{query}\n"));
        assert_does_not_restart(&node, "the cluster does not respond");
    }
}

#[test]
fn data_in_ram_holds_the_update_until_it_is_disposable() {
    let node = node();
    node.write("/run/initramfs/changes/upper/opt/app/db", "precious");
    // A client's recipe may list paths that the node's does not.
    let report = || node.call("data-in-ram", "/opt/app\n");
    assert_eq!(report(), "");
    assert_does_not_restart(&node, "would lose data in RAM: /opt/app");
    assert_eq!(report(), "holds-update /opt/app\n");
    node.write("/usr/lib/imgbuild/disposable", "/opt/a*\n");
    assert_eq!(report(), "");
    assert_says(&node.sh(LOOK), &["restarting into"]);
}

#[test]
fn file_that_the_release_has_too_does_not_hold_it() {
    let node = node();
    let shared = layer(&[("etc/app.conf", "released")]);
    let mut system = Machine::Uefi.system(0, 1);
    system.layers[0].body = Body::new(squash(&shared));
    let path = format!("/web/files/{}", system.layers[0].body.digest());
    fs_err::write(node.path(&path), system.layers[0].body.bytes()).unwrap();
    node.write("/web/nodes/a", &Release::of(&system).list);
    node.sh("cd /web; sha256sum nodes/a >SHA256SUMS");
    // The other layers of this node are only names.
    node.sh("cp /usr/bin/mount /opt/mount");
    node.stub("mount", r#"/opt/mount "$@" || [ "$2" = squashfs ]"#);

    node.write("/run/initramfs/changes/upper/etc/app.conf", "by hand");
    assert_does_not_restart(&node, "would lose data in RAM: /etc/app.conf");
    node.write("/run/initramfs/changes/upper/etc/app.conf", "released");
    assert_says(&node.sh(LOOK), &["restarting into"]);
}

#[test]
fn broken_node_sets_its_data_aside_and_updates() {
    let node = node();
    node.write("/run/initramfs/changes/upper/opt/app/db", "precious");
    node.write("/usr/local/lib/imgbuild/checks", "false\n");
    assert_says(&node.sh(LOOK), &["restarting into"]);
    let copy = node.sh("cat /var/lib/imgbuild/set-aside/*/opt/app/db");
    assert_eq!(copy, "precious");
}

#[test]
fn silent_peer_blocks_unless_it_has_never_published() {
    let node = node();
    node.write("/etcd/modified", "5\n");
    assert_does_not_restart(&node, "b has not reported its health");
    node.sh(&format!("rm {KEYS}/health/b"));
    assert_says(&node.sh(LOOK), &["restarting into"]);
}

#[test]
fn peers_are_checked_again_after_the_hand_over() {
    let node = node();
    let hook = format!("600\nprintf 'check primary' >{KEYS}/health/b\n");
    node.write("/usr/local/lib/imgbuild/before-restart", &hook);
    assert_does_not_restart(&node, "b is not healthy: check failed: primary");
    assert!(node.path("/srv/after").exists());
}

#[test]
fn trial_needs_two_good_answers_in_a_row() {
    let node = node();
    node.sh(LOOK);
    boot(&node, 1);
    // Only the second answer is bad.
    let check = "echo check >>/run/log; [ $(wc -l </run/log) != 3 ]\n";
    node.write("/usr/local/lib/imgbuild/checks", check);
    node.sh(JUDGE);
    assert_eq!(node.read("/run/log"), ["check\n"; 4].join("sleep 15\n"));
}

#[test]
fn judge_leaves_the_rollout_of_a_client_alone() {
    let node = node();
    node.call("before-restart", "");
    node.stub("etcdctl", "exit 1");
    assert_eq!(node.sh(JUDGE), "");
    assert!(!node.path("/srv/after").exists());
}

#[test]
fn script_stops_with_an_outdated_agent() {
    let node = node();
    node.sh(&format!(
        "cp -r /opt/released/v0.4.0/agent* /usr/lib/imgbuild/ && touch -d @0 {AGENT}"
    ));
    assert_says(&node.sh(LOOK), &["no update", "before imgbuild 0.5.0"]);
    assert!(!holds_lock(&node));
}

#[test]
fn script_works_with_the_agent_of_the_last_release() {
    let node = node();
    node.sh(&format!(
        "cp -r /opt/released/v0.5.0/agent* /usr/lib/imgbuild/ && touch -d @0 {AGENT}"
    ));
    node.write("/usr/local/lib/imgbuild/checks", "test -e /srv/ok\n");
    let health = node.sh(&format!(
        "{PUBLISH} && tee {KEYS}/health/b <{KEYS}/health/a"
    ));
    assert_eq!(health, "check test -e /srv/ok");
    assert_says(&node.sh(LOOK), &["restarting into"]);
    boot(&node, 1);
    node.write("/srv/ok", "");
    assert_says(&node.sh(JUDGE), &["running release"]);
    assert!(!node.state().on_trial && !holds_lock(&node));
}
