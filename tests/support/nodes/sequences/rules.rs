//! The rules that must hold after every event, and the history that they need.

use super::event::{Invocation, Verb, Version};
use super::observe::{NextBoot, Observation};
use super::world::{FIRMWARE, Outcome, Snapshot};
use crate::support::nodes::namespaces::{Machines, NODES};
use serde_json::{Value, json};
use std::process::Output;

#[derive(Default)]
pub(super) struct Ledger {
    /// For each node, the versions that it has run without being on trial.
    confirmed: [Vec<Version>; 3],
    /// The public file of the release on offer.
    release: Option<u8>,
    /// For each node, whether a command has replaced its public file since that release appeared.
    is_deployed: [bool; 3],
    /// The node whose trial has just timed out, and that trial's generation.
    timed_out: Option<(usize, u32)>,
}

fn require(holds: bool, rule: impl FnOnce() -> String) -> Outcome {
    if holds { Ok(()) } else { Err(rule()) }
}

fn each_node(seen: &Snapshot) -> impl Iterator<Item = (usize, &'static str, &Observation)> {
    let nodes = seen.iter().enumerate();
    nodes.filter_map(|(node, seen)| Some((node, NODES[node].0, seen.as_ref()?)))
}

impl Ledger {
    pub(super) fn note_confirmed(&mut self, seen: &Snapshot) {
        for (node, _, seen) in each_node(seen).filter(|(.., it)| !it.on_trial) {
            self.confirmed[node].push(seen.system.version);
        }
    }

    pub(super) fn note_release(&mut self, public: u8) {
        if self.release.replace(public) != Some(public) {
            self.is_deployed = [false; 3];
        }
    }

    pub(super) fn note_timeout(
        &mut self,
        nodes: &Machines,
        node: usize,
        before: &Snapshot,
        after: &Snapshot,
    ) {
        let generation = |seen: &Snapshot| seen[node].as_ref().map(|it| it.system.generation);
        // The update script reports a failed release on its own, and then removes it.
        let is_update = nodes
            .root(NODES[node].0)
            .join("var/lib/imgbuild/update/before")
            .exists();
        let failed = generation(before).filter(|it| Some(*it) > generation(after) && !is_update);
        self.timed_out = failed.map(|generation| (node, generation));
    }

    /// Checks the rules for a command that has ended or stopped, whether or not it has succeeded.
    pub(super) fn note_command(
        &mut self,
        nodes: &Machines,
        invocation: &Invocation,
        before: &Snapshot,
        after: &Snapshot,
    ) -> Outcome {
        let stops = nodes.take_risky_stops();
        require(stops.is_empty() || invocation.ignore.is_some(), || {
            format!("a node was stopped while another was down or on trial: {stops}")
        })?;
        let is_alone = invocation
            .stop
            .as_ref()
            .is_none_or(|stop| stop.meanwhile.is_none());
        for (node, _, seen) in each_node(after).filter(|_| is_alone) {
            let (Some(old), new) = (&before[node], seen.system.version) else {
                continue;
            };
            let is_new = seen.system.generation > old.system.generation;
            if new.public != old.system.version.public {
                self.is_deployed[node] = is_new && !seen.on_trial;
            }
        }
        if !is_alone {
            self.is_deployed = [false; 3];
        }
        Ok(())
    }

    /// Checks the nodes at any moment of a rollback, because a wrong system may not survive its trial.
    pub(super) fn check_rollback(&self, before: &Snapshot, now: &Snapshot) -> Outcome {
        each_node(now).try_for_each(|(node, name, seen)| {
            let (old, new) = (before[node].as_ref(), seen.system.version);
            let is_new = old.is_some_and(|old| seen.system.generation > old.system.generation);
            require(!is_new || self.confirmed[node].contains(&new), || {
                format!("a rollback has installed a system that was never confirmed: {name} runs {new:?}")
            })
        })
    }

    /// Checks that each chosen node runs what was asked, and would after a reboot.
    pub(super) fn check_success(
        &self,
        nodes: &Machines,
        invocation: &Invocation,
        before: &Snapshot,
        after: &Snapshot,
    ) -> Outcome {
        let is_chosen =
            |node| invocation.node.is_none_or(|it| it == node) && invocation.ignore != Some(node);
        let is_alone = invocation
            .stop
            .as_ref()
            .is_none_or(|stop| stop.meanwhile.is_none());
        for node in (0..3).filter(|node| is_chosen(*node)) {
            let name = NODES[node].0;
            let wrong = |what: &str| {
                format!(
                    "a command has succeeded, but a node {what}: {name} is {:?}",
                    after[node]
                )
            };
            let Some(seen) = &after[node] else {
                require(invocation.verb == Verb::Shutdown, || wrong("is off"))?;
                continue;
            };
            let old = before[node].as_ref().map(|it| &it.system);
            let is_as_asked = match invocation.verb {
                Verb::Deploy(version) => seen.system.version == version,
                Verb::Rollback => self.confirmed[node].contains(&seen.system.version),
                Verb::Renew | Verb::Reboot => {
                    !is_alone || old.is_some_and(|old| old.version == seen.system.version)
                }
                Verb::Shutdown => false,
            };
            require(is_as_asked, || wrong("runs something else"))?;
            require(!seen.on_trial, || wrong("is on trial"))?;
            let next = NextBoot::of(nodes, name, FIRMWARE[node]).unpack();
            require(next == seen.system, || {
                format!("{}, and would boot {next:?}", wrong("would change"))
            })?;
        }
        Ok(())
    }

    pub(super) fn check_update(
        &mut self,
        node: usize,
        before: &Snapshot,
        after: &Snapshot,
    ) -> Outcome {
        let version = |seen: &Snapshot| seen[node].as_ref().map(|it| it.system.version);
        let (old, new) = (version(before), version(after));
        let is_undone =
            self.is_deployed[node] && old.map(|it| it.public) != new.map(|it| it.public);
        require(!is_undone, || {
            format!("an automatic update has undone a command: {old:?} became {new:?}")
        })
    }

    /// Checks that an event without a command has left the nodes on the versions that work.
    pub(super) fn check_kept(before: &Snapshot, after: &Snapshot) -> Outcome {
        each_node(after).try_for_each(|(node, name, seen)| {
            let old = before[node]
                .as_ref()
                .filter(|it| it.is_working() && !it.on_trial);
            let (old, new) = (old.map(|it| it.system.version), seen.system.version);
            let is_undone = old.is_some_and(|old| old.fault.is_none() && old != new);
            require(!is_undone, || {
                format!("a change that works was undone: {name} ran {old:?}, and runs {new:?}")
            })
        })
    }

    /// Checks the nodes once no timer is left.
    pub(super) fn check_working(&self, seen: &Snapshot) -> Outcome {
        each_node(seen).try_for_each(|(_, name, seen)| {
            require(seen.is_working(), || {
                format!("a node never reaches a working system: {name} is {seen:?}")
            })
        })
    }

    /// Checks the rules that hold at rest, and that `status` tells the truth.
    pub(super) fn check_cluster(
        &mut self,
        nodes: &Machines,
        seen: &Snapshot,
        status: &Output,
    ) -> Outcome {
        let stops = nodes.take_risky_stops();
        require(stops.is_empty(), || {
            format!("a node was stopped while another was down or on trial: {stops}")
        })?;
        let text = String::from_utf8_lossy(&status.stdout);
        let report: Value = serde_json::from_str(text.lines().next().unwrap_or_default()).unwrap();
        let is_complete = each_node(seen).filter(|(.., it)| it.has_ssh).count() == 3;
        require(is_complete || !status.status.success(), || {
            format!("status succeeds with a node down: {text}")
        })?;
        self.note_confirmed(seen);
        let timed_out = self.timed_out.take();
        for (node, name, seen) in each_node(seen) {
            require(seen.is_working() || seen.is_timed, || {
                format!("a node never reaches a working system: {name} is {seen:?}")
            })?;
            if seen.has_ssh {
                let failed = timed_out
                    .filter(|(of, _)| *of == node)
                    .map(|(_, generation)| generation);
                let next = NextBoot::of(nodes, name, FIRMWARE[node]).generation();
                check_status(&report["data"], name, seen, next, failed)?;
            }
        }
        Ok(())
    }
}

fn check_status(
    report: &Value,
    name: &str,
    seen: &Observation,
    next: u32,
    failed: Option<u32>,
) -> Outcome {
    let wrong =
        |what: &str| format!("status is wrong about {what}: {name} is {seen:?}, but {report}");
    let mut nodes = report["nodes"].as_array().unwrap().iter();
    let node = nodes
        .find(|it| it["node"] == name)
        .ok_or_else(|| wrong("a node"))?;
    for (field, truth) in [
        ("generation", json!(seen.system.generation)),
        ("on_trial", json!(seen.on_trial)),
        ("next_generation", json!(next)),
        ("waits_for_peers", json!(false)),
    ] {
        // Earlier versions, on which this test shows their faults, have fewer fields.
        require(node.get(field).is_none_or(|it| *it == truth), || {
            wrong(field)
        })?;
    }
    let given_up = node["given_up"].as_array().unwrap();
    require(
        failed.is_none_or(|it| given_up.contains(&json!(it))),
        || wrong("a failed trial"),
    )?;
    let mut findings = report["to_do"].as_array().unwrap().iter();
    let is_mentioned = findings.any(|it| it["finding"].as_str().unwrap().contains(name));
    let is_at_rest = !seen.on_trial && next == seen.system.generation;
    require(is_at_rest || is_mentioned, || wrong("an unfinished change"))
}
