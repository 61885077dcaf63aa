//! Automatic updates. Each call of the agent is one step, because its actions have their own sweeps.

use super::agent::check_bootable;
use super::harness::Scenario;
use crate::agent::delta::updating_node;
use crate::agent::machine::Machine;
use crate::agent::update::{JUDGE, KEYS, LOOK, PUBLISH, boot, holds_lock, node};
use crate::support::nodes::sandbox::{AGENT, BOOT, Sandbox};

fn scenario<'a>(node: &'a Sandbox, command: &str) -> Scenario<'a> {
    let reason = "no decision depends on a status report";
    Scenario::new(node, "updates/update", command)
        .remote("/etcd")
        .whole("agent")
        .check(|node| check_bootable(Machine::Uefi, node))
        .may_fail("date", reason)
        .may_fail("etcdctl put imgbuild/updates/node/", reason)
}

#[test]
fn looking_for_a_release() {
    let node = node();
    // A retry would look like an ignored failure.
    node.stub("sleep", "exit 1");
    let restarts = "grep -q reboot /run/calls";
    scenario(&node, LOOK)
        .succeeds_if(|output| output.contains("restarting into"))
        .result(&format!(
            "{restarts} && cat {KEYS}/turn {BOOT}/loader/entries/1+1.conf /var/lib/imgbuild/update/before
            ls /var/lib/imgbuild"
        ))
        .always("only the lock's holder restarts", &format!("! {restarts} || [ -e {KEYS}/turn ]"))
        .always(
            "an abandoned update releases the lock",
            &format!("[ $FAULT = cut ] || [ ! -e {KEYS}/turn ] || [ -e {BOOT}/loader/entries/1+1.conf ]"),
        )
        .stride(5)
        .sweep();
    assert!(holds_lock(&node) && node.state().next_to_boot() == 1);
}

#[test]
fn downloading_the_missing_blocks() {
    let node = updating_node();
    // The previous test sweeps the steps around the download, so this replaces them.
    let script = "/usr/local/lib/imgbuild/update";
    let download = r#"PROTOCOL=4 WINDOW_END=0 LIST=$(cat /web/nodes/a); mkdir -p "$WORK"
        for file in /web/files/*; do size=$(stat -c %s "$file"); [ "$size" -lt 99 ] || break; done
        get_file "${file#/web/}" "$size" "${file##*/}" store/new"#;
    node.write(script, &node.read(script).replace(r#"look "$2""#, download));
    let reason = "the whole file is downloaded instead";
    Scenario::new(&node, "updates/update", LOOK)
        .remote("/etcd")
        .whole("agent")
        .check(|node| check_bootable(Machine::Uefi, node))
        .succeeds_if(|output| !output.contains("no update"))
        .result(&format!("sha256sum {BOOT}/store/*"))
        .may_fail("date", reason)
        .may_fail("curl", reason)
        .may_fail("cat /var/lib/imgbuild/update/range", reason)
        .may_fail("agent", reason)
        .stride(4)
        .sweep();
    assert!(node.path(&format!("{BOOT}/store/new")).exists());
}

/// Sweeps `judge` on a node that has booted `generation` after an update.
fn judging(node: &Sandbox, generation: u32) -> Scenario<'_> {
    node.sh(LOOK);
    boot(node, generation);
    // On a full disk, `take` is repeated until the trial ends. Here, the fourth pause ends it.
    node.stub(
        "sleep",
        "echo >>/run/pauses-$PPID; [ $(wc -l </run/pauses-$PPID) -lt 4 ]",
    );
    let reason = "after_restart must run even if the lock has expired";
    scenario(node, JUDGE)
        .succeeds_if(|output| !output.contains("not finished"))
        .result(&format!(
            "ls /srv /var/lib/imgbuild {KEYS} {KEYS}/bad {BOOT}/loader/entries/?.conf /run/imgbuild/trial 2>&1"
        ))
        // imgbuild-rollout.service repeats a failed `finish`.
        .again(&format!(
            "{JUDGE} && if [ -e /var/lib/imgbuild/handed-over ]; then SSH_ORIGINAL_COMMAND=finish {AGENT}; fi"
        ))
        .may_fail("agent", "well and take are repeated, and keep only frees space")
        .may_fail("etcdctl get -w json", reason)
        .may_fail("base64", reason)
        .may_fail("etcdctl lease keep-alive", reason)
        .stride(2)
}

#[test]
fn confirming_a_release() {
    let node = node();
    judging(&node, 1).sweep();
    assert_eq!(node.state().rollback_target(), Some(1));
    assert_eq!(node.state().fallback_generation(1), Some(0));
    assert!(node.path("/srv/after").exists() && !holds_lock(&node));
}

#[test]
fn reporting_a_rollback() {
    let node = node();
    judging(&node, 0)
        .may_fail("etcdctl put imgbuild/updates/bad/", "it is repeated")
        .always(
            "no other node tries the release",
            &format!("[ -e {KEYS}/turn ] || ls {KEYS}/bad/*"),
        )
        .sweep();
    assert_eq!(node.state().failed_trials().count(), 0);
    assert!(node.path("/srv/after").exists() && !holds_lock(&node));
}

#[test]
fn publishing_bad_health() {
    let node = node();
    node.write("/usr/local/lib/imgbuild/checks", "cat /nowhere\n");
    Scenario::new(&node, "updates/update", PUBLISH)
        .remote("/etcd")
        .whole("agent")
        .optional("agent", "the health is published as unknown")
        .always(
            "it never passes for healthy",
            &format!("! grep well {KEYS}/health/a"),
        )
        .stride(2)
        .sweep();
    assert_eq!(node.read(&format!("{KEYS}/health/a")), "check cat /nowhere");
}
