//! Members whose etcd does not start for a known reason: they wait for others, or have lost data.

use super::finding::{Advice, ExpectedCluster, Urgency};
use crate::node::{AwaitedMembers, EtcdStart};
use crate::survey::Survey;
use std::collections::{BTreeMap, BTreeSet};

fn list_reports(expected: ExpectedCluster<'_>) -> impl Iterator<Item = (&str, &EtcdStart)> {
    let nodes = expected.nodes.iter();
    nodes.filter_map(|(name, state)| Some((name.as_str(), &state.as_ref().ok()?.etcd_start)))
}

pub(super) fn is_any_waiting(expected: ExpectedCluster<'_>) -> bool {
    list_reports(expected).any(|(_, start)| start.is_waiting())
}

pub(super) fn is_explained(member: &str, expected: ExpectedCluster<'_>) -> bool {
    list_reports(expected).any(|(name, start)| name == member && start.is_explained())
}

pub(super) fn check(survey: &Survey, expected: ExpectedCluster<'_>) -> Vec<Advice> {
    let mut waiting: BTreeMap<&AwaitedMembers, Vec<&str>> = BTreeMap::new();
    let mut losses = Vec::new();
    for (name, start) in list_reports(expected) {
        // It has started since its node was queried.
        if survey.responding().any(|(member, _)| member.name == name) {
            continue;
        }
        if start.is_waiting() {
            waiting.entry(&start.awaited).or_default().push(name);
        } else if start.is_rolled_back {
            losses.push(advise_on_rollback(name, survey, expected.recipe));
        }
    }
    let waits = waiting.into_iter();
    let waits = waits.map(|(awaited, names)| advise_on_wait(&names, awaited, survey, expected));
    waits.chain(losses).collect()
}

fn join(names: &BTreeSet<String>) -> String {
    Vec::from_iter(names.iter().map(String::as_str)).join(", ")
}

/// No remedy may touch the disk of a silent node, which may have the only copy of the data.
fn advise_on_wait(
    names: &[&str],
    awaited: &AwaitedMembers,
    survey: &Survey,
    expected: ExpectedCluster<'_>,
) -> Advice {
    let (silent, with_data) = (join(&awaited.silent), join(&awaited.with_data));
    let mut reasons = Vec::new();
    if !silent.is_empty() {
        reasons.push(format!("no answer from {silent}"));
    }
    if !with_data.is_empty() {
        reasons.push(format!("the data is on {with_data}, without a quorum"));
    }
    let remedy = if survey.failure_tolerance().is_some() {
        "the cluster has a quorum: check the network between the nodes".to_owned()
    } else if with_data.is_empty() {
        format!(
            "if this cluster ever ran, switch on {silent}, which may have its data, and check the \
             network between the nodes. A new cluster needs every member too: the only other way \
             is to build without {silent}, which gives a different cluster"
        )
    } else {
        let more = if silent.is_empty() {
            "more members that have data"
        } else {
            &silent
        };
        format!(
            "switch on {more}. If too few have data for a quorum, run `imgbuild restore {} \
             --from-survivor`",
            expected.recipe
        )
    };
    let verbs = if names.len() == 1 {
        "has no data, and waits"
    } else {
        "have no data, and wait"
    };
    Advice {
        urgency: Urgency::Now,
        finding: format!("{} {verbs}: {}", names.join(", "), reasons.join("; ")),
        remedy,
    }
}

fn advise_on_rollback(name: &str, survey: &Survey, recipe: &str) -> Advice {
    let first = if survey.failure_tolerance().is_some() {
        ""
    } else {
        "once the other members have a quorum, "
    };
    Advice {
        urgency: Urgency::Now,
        finding: format!(
            "etcd does not start on {name}: its disk was rolled back to an older copy"
        ),
        remedy: format!(
            "{first}run `imgbuild member {recipe} replace {name}`, which copies the data from the others"
        ),
    }
}
