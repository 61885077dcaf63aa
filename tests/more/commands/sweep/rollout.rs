//! The agent's health check, the record of a rollout, and its hooks.

use super::harness::{Fault, Scenario};
use crate::support::nodes::sandbox::Sandbox;
use imgbuild_cluster::{AFTER_RESTART, BEFORE_RESTART};

const UNDOES_HAND_OVER: (&str, &str) = (
    "after_restart is due while the node is drained",
    "[ ! -e /srv/drained ] || [ -e /var/lib/imgbuild/handed-over ]",
);

fn node_with_hooks() -> Sandbox {
    let node = Sandbox::empty();
    node.write(&format!("/{BEFORE_RESTART}"), "600\ntouch /srv/drained\n");
    node.write(&format!("/{AFTER_RESTART}"), "600\nrm -f /srv/drained\n");
    node
}

#[test]
fn failed_query_never_counts_as_healthy() {
    let node = Sandbox::empty();
    node.write("/usr/local/lib/imgbuild/checks", "true\n");
    let well = Scenario::agent(&node, "well").succeeds_if(|output| output == "well\n");
    well.without(Fault::PowerCut)
        .without(Fault::FullDisk)
        .sweep();
    let problems = Scenario::agent(&node, "problems").succeeds_if(str::is_empty);
    problems
        .without(Fault::PowerCut)
        .without(Fault::FullDisk)
        .sweep();
}

#[test]
fn record_is_complete_and_never_replaced() {
    let node = Sandbox::empty();
    let record = Scenario::agent(&node, "record").input("failed a.service\noutput log\n");
    assert_eq!(record.sweep(), "failed a.service\n");
    assert_eq!(
        node.call("record", "failed b.service\n"),
        "failed a.service\n"
    );
    node.write("/run/failed-units", "a.service\nb.service\n");
    assert_eq!(node.call("well", ""), "b.service has failed\n");
}

#[test]
fn hand_over_is_always_undone() {
    let (node, (rule, script)) = (node_with_hooks(), UNDOES_HAND_OVER);
    Scenario::agent(&node, "before-restart")
        .always(rule, script)
        .sweep();
    assert!(node.path("/srv/drained").exists());
    Scenario::agent(&node, "finish")
        .always(rule, script)
        .sweep();
    assert!(!node.path("/srv/drained").exists());
}

#[test]
fn node_finishes_an_abandoned_rollout() {
    let (node, (rule, script)) = (node_with_hooks(), UNDOES_HAND_OVER);
    node.stub("sleep", "");
    node.call("before-restart", "");
    Scenario::agent(&node, "watch")
        .always(rule, script)
        .result("ls /srv /var/lib/imgbuild")
        .may_fail("", "it retries until the rollout is finished")
        .without(Fault::FullDisk)
        .stride(4)
        .sweep();
    assert!(!node.path("/srv/drained").exists());
}

#[test]
fn poweroff_reports_a_failure() {
    let node = Sandbox::empty();
    Scenario::agent(&node, "poweroff").sweep();
    assert!(node.read("/run/calls").contains("--no-block poweroff"));
}
