//! The states of generations, which must be the same under every boot loader.

use super::machine::{Machine, TRIAL, refusal, upload};
use super::switch::{layer, store_on};
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::sandbox::{AGENT, Sandbox};
use imgbuild_operate::node::{FirstBoot, NodeState};

const MACHINES: [Machine; 3] = [Machine::Uefi, Machine::Bios, Machine::Pi];
const RELEASED_AGENT: &str = "/opt/released/v0.2.0/agent";

fn describe(state: &NodeState) -> String {
    let each = state.generations.iter();
    let each: Vec<String> = each
        .map(|(number, it)| format!("{number} {}", it.state.as_str()))
        .collect();
    format!(
        "runs {}, next {}: {}",
        state.running,
        state.next_to_boot(),
        each.join(", ")
    )
}

#[track_caller]
fn assert_states(machine: Machine, node: &Sandbox, expected: &str) {
    assert_eq!(describe(&node.state()), expected, "{machine:?}");
}

fn store(machine: Machine, node: &Sandbox, number: u32) {
    store_on(
        machine,
        node,
        number,
        [&layer(&[]), &layer(&[("etc/file", "new")])],
    );
}

fn begin_live_trial(machine: Machine, node: &Sandbox, number: u32) {
    store(machine, node, number);
    node.call(&format!("switch {number} 60"), "end\n");
    node.sh(&format!(
        "SSH_ORIGINAL_COMMAND=continue-switch {} >&2",
        node.agent
    ));
}

/// Returns a node that has booted generation 1, and confirmed generation 2 without a reboot.
pub(crate) fn never_booted(machine: Machine) -> Sandbox {
    let node = machine.node();
    store(machine, &node, 1);
    node.call("try 1 600", "");
    machine.boot(&node);
    node.call("take 1", "");
    node.call("keep 1", "");
    begin_live_trial(machine, &node, 2);
    node.call("take 2", "");
    node
}

/// Like [`never_booted`], during the first boot of generation 2.
pub(crate) fn in_first_boot(machine: Machine) -> Sandbox {
    let node = never_booted(machine);
    machine.boot(&node);
    node.stub("sleep", "");
    node
}

#[test]
fn generation_passes_through_the_same_states() {
    for machine in MACHINES {
        let node = machine.node();
        let expect = |expected| assert_states(machine, &node, expected);
        store(machine, &node, 1);
        expect("runs 0, next 0: 0 booted, 1 staged");
        node.call("try 1 600", "");
        expect("runs 0, next 1: 0 booted, 1 trial");
        machine.boot(&node);
        expect("runs 1, next 0: 0 booted, 1 trial");
        node.call("take 1", "");
        expect("runs 1, next 1: 0 booted, 1 booted");

        begin_live_trial(machine, &node, 2);
        expect("runs 2, next 1: 0 booted, 1 booted, 2 trial");
        machine.boot(&node);
        expect("runs 1, next 1: 0 booted, 1 booted, 2 rejected");
        assert_says(&refusal(&node, "take 2", ""), &["has been rolled back"]);

        begin_live_trial(machine, &node, 3);
        node.call("take 3", "");
        expect("runs 3, next 3: 0 booted, 1 booted, 3 confirmed");
        machine.boot(&node);
        assert_eq!(node.state().first_boot, Some(FirstBoot::Timed));
        node.stub("sleep", "");
        node.call("watch-boot", "");
        expect("runs 3, next 3: 0 booted, 1 booted, 3 booted");
        assert!(!node.state().on_trial);
    }
}

#[test]
fn first_boot_falls_back_after_five_attempts_even_behind_a_failed_trial() {
    for machine in MACHINES {
        let node = never_booted(machine);
        node.call("keep 2", "");
        upload(&node, &machine.system(0, 7), 3);
        node.call("try 3 600", "");
        for running in [3, 2, 2, 2, 2, 2, 1, 1] {
            machine.boot(&node);
            assert_eq!(node.state().running, running, "{machine:?}");
        }
        let state = node.state();
        assert_eq!(state.failed_trials().collect::<Vec<_>>(), [2, 3]);
        assert_eq!(
            (state.next_to_boot(), state.fallback_generation(1)),
            (1, None)
        );
        node.call("keep 1", "");
        machine.boot(&node);
        assert_eq!(node.state().running, 1, "{machine:?}");
    }
}

#[test]
fn rollback_of_a_trial_does_not_confirm_it() {
    for machine in MACHINES {
        let node = machine.node();
        let entry = upload(&node, &machine.system(0, 1), 1).render_boot_entry(1, TRIAL);
        node.call("try 1", entry);
        machine.boot(&node);
        upload(&node, &machine.system(0, 0), 2);
        node.call("try 2 600", "");
        machine.boot(&node);
        machine.boot(&node);
        assert_states(
            machine,
            &node,
            "runs 0, next 0: 0 booted, 1 rejected, 2 rejected",
        );
    }
}

#[test]
fn first_boot_waits_only_for_the_ssh_server() {
    let node = in_first_boot(Machine::Uefi);
    node.write("/run/failed-units", "mnt-share.mount\n");
    node.sh("echo '[ \"$2\" != is-active ] || [ -e /run/has-ssh ]' >>/usr/bin/systemctl");
    node.stub("sleep", "[ -e /run/imgbuild/trial ] && : >/run/has-ssh");
    node.call("watch-boot", "");
    assert!(node.path("/run/has-ssh").exists());
    assert_states(
        Machine::Uefi,
        &node,
        "runs 2, next 2: 0 staged, 1 booted, 2 booted",
    );
}

#[test]
fn generations_after_a_revocation_have_no_fallback() {
    for machine in MACHINES {
        let node = never_booted(machine);
        node.call("forbid-fallback", "");
        store(machine, &node, 3);
        node.call("take 3", "");
        assert_eq!(node.state().generations[&3].fallback, None);
        begin_live_trial(machine, &node, 4);
        node.call("take 4", "");
        for _ in 0..6 {
            machine.boot(&node);
        }
        assert_eq!(node.state().running, 4, "{machine:?}");
    }
}

#[test]
fn generations_of_the_last_release_get_their_states() {
    for machine in MACHINES {
        let mut node = machine.node();
        node.agent = RELEASED_AGENT.to_owned();
        begin_live_trial(machine, &node, 1);
        node.call("take 1", "");
        machine.boot(&node);
        begin_live_trial(machine, &node, 2);
        machine.boot(&node);
        assert_states(
            machine,
            &node,
            "runs 1, next 1: 0 confirmed, 1 confirmed, 2 staged",
        );

        upload(&node, &machine.system(0, 3), 3);
        node.call("try 3 600", "");
        machine.boot(&node);
        node.agent = AGENT.to_owned();
        node.call("take 3", "");
        assert_states(
            machine,
            &node,
            "runs 3, next 3: 0 confirmed, 1 confirmed, 2 staged, 3 booted",
        );
        assert_eq!(node.state().fallback_generation(3), Some(1));
    }
}

#[test]
fn client_that_has_lost_its_hold_changes_no_generation() {
    let node = Machine::Uefi.node();
    upload(&node, &Machine::Uefi.system(0, 1), 1);
    node.call("hold me", "");
    for action in [
        "list 2 x",
        "try 1",
        "take 1",
        "keep 0",
        "switch 1 60",
        "before-restart",
        "reboot",
    ] {
        assert_says(
            &refusal(&node, &format!("as me {action}"), ""),
            &["was lost"],
        );
    }
    assert_says(&refusal(&node, "list 1 x", "x"), &["already exists"]);
}
