//! Checks that the client is compatible with the current agent and all released agents.

use super::machine::{Machine, TRIAL, upload};
use crate::support::fixtures::released_files::kept;
use crate::support::nodes::sandbox::{AGENT, Sandbox};
use imgbuild_operate::node::{AgentErrorKind, PROTOCOL_VERSION};

/// Returns the paths of the released agents inside the sandbox.
fn released_agents() -> impl Iterator<Item = String> {
    kept("node/agent").into_iter().map(|path| {
        let version = path.ancestors().nth(2).unwrap().file_name().unwrap();
        format!("/opt/released/{}/agent", version.display())
    })
}

fn expect_refusal(node: &Sandbox, wrapper: &[&str], action: &str) -> AgentErrorKind {
    let output = node.try_call(wrapper, action, b"");
    assert!(!output.status.success(), "{} {action}", node.agent);
    AgentErrorKind::classify(
        output.status.code(),
        &String::from_utf8_lossy(&output.stderr),
    )
}

#[test]
fn agent_reports_its_protocol_version() {
    let node = Machine::Uefi.node();
    assert_eq!(node.state().protocol, PROTOCOL_VERSION);
    let output = node.try_call(&[], "try 9", b"");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(
        stderr,
        format!("protocol {PROTOCOL_VERSION}\nno such generation: 9\n")
    );
}

#[test]
fn classifies_errors_from_every_agent_version() {
    let mut node = Machine::Uefi.node();
    let locked = [
        "flock",
        "/run/imgbuild/holder",
        "flock",
        "/run/imgbuild/agent.lock",
    ];
    for agent in released_agents().chain([AGENT.to_owned()]) {
        node.agent.clone_from(&agent);
        assert_eq!(
            expect_refusal(&node, &[], "dance"),
            AgentErrorKind::UnknownAction,
            "{agent}"
        );
        assert_eq!(
            expect_refusal(&node, &locked, "keep 0"),
            AgentErrorKind::Busy,
            "{agent}"
        );
        assert_eq!(
            expect_refusal(&node, &[], "try 9"),
            AgentErrorKind::Other,
            "{agent}"
        );
    }
}

#[test]
fn released_agents_accept_a_deploy_with_every_boot_loader() {
    for agent in released_agents() {
        for machine in [Machine::Uefi, Machine::Bios, Machine::Pi] {
            let mut node = machine.node();
            let loader = node.state().loader;
            node.agent.clone_from(&agent);
            let entry = upload(&node, &machine.system(1, 1), 1).render_boot_entry(1, TRIAL);
            node.call("try 1", &entry);
            let state = node.state();
            let found = (
                state.loader,
                state.next_to_boot(),
                state.fallback_generation(1),
            );
            assert_eq!(found, (loader, 1, Some(0)), "{agent}, {machine:?}");

            node.write("/run/imgbuild/generation", "1\n");
            node.call("take 1", &entry);
            assert_eq!(
                node.state().rollback_target(),
                Some(1),
                "{agent}, {machine:?}"
            );
        }
    }
}

#[test]
fn health_check_reports_the_first_problem() {
    let node = Machine::Uefi.node();
    assert_eq!(node.call("well", ""), "well\n");
    node.write("/run/system-state", "starting\n");
    assert_eq!(node.call("well", ""), "systemd has not finished starting\n");
    node.write("/run/system-state", "degraded\n");
    node.write("/run/failed-units", "a.service loaded failed failed A\n");
    assert_eq!(node.call("well", ""), "a.service has failed\n");
    assert_eq!(node.call("well", "a.service\n"), "well\n");
    node.write(
        "/usr/local/lib/imgbuild/checks",
        "test -e /etc\ntest -e /nowhere\n",
    );
    assert_eq!(
        node.call("well", "a.service\n"),
        "check failed: test -e /nowhere\n"
    );
}
