//! Members whose etcd does not start for a known reason: they wait for others, or have lost data.

use super::finding::{Advice, ExpectedCluster, Urgency};
use super::recovery::{self, find_report};
use crate::node::{AwaitedMembers, StartFailure};
use crate::survey::Survey;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn is_any_waiting(survey: &Survey, expected: ExpectedCluster<'_>) -> bool {
    let members = survey.members.iter();
    members
        .filter_map(|member| find_report(member, expected))
        .any(|start| start.is_waiting())
}

pub(super) fn check(survey: &Survey, expected: ExpectedCluster<'_>) -> Vec<Advice> {
    let mut waiting: BTreeMap<&AwaitedMembers, Vec<&str>> = BTreeMap::new();
    let mut losses = Vec::new();
    for member in &survey.members {
        let (name, Some(start)) = (member.name.as_str(), find_report(member, expected)) else {
            continue;
        };
        if let Some(failure) = start.failure {
            let finding = format!("etcd does not start on {name}: {}", describe(failure));
            losses.push(recovery::advise(finding, name, survey, expected));
        } else {
            waiting.entry(&start.awaited).or_default().push(name);
        }
    }
    let waits = waiting.into_iter();
    let waits = waits.map(|(awaited, names)| advise_on_wait(&names, awaited, survey, expected));
    waits.chain(losses).collect()
}

const fn describe(failure: StartFailure) -> &'static str {
    match failure {
        StartFailure::NewDisk => "it has a new disk",
        StartFailure::RolledBack => "its disk was rolled back to an older copy",
        StartFailure::DamagedDatabase => "its database is damaged",
        StartFailure::DamagedLog => "its write-ahead log is damaged",
    }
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
    let finding = describe_wait(names, awaited);
    let silent = join(&awaited.silent);
    let remedy = if survey.failure_tolerance().is_some() {
        "the cluster has a quorum: check the network between the nodes".to_owned()
    } else if awaited.with_data.is_empty() {
        format!(
            "if this cluster ever ran, switch on {silent}, which may have its data, and check the \
             network between the nodes. A new cluster needs every member too: the only other way \
             is to build without {silent}, and to write the disks of all other members again"
        )
    } else if silent.is_empty() {
        return recovery::advise(finding, names[0], survey, expected);
    } else {
        format!(
            "switch on {silent}. If too few have data for a quorum, run `imgbuild restore {} \
             --from-survivor`",
            expected.recipe
        )
    };
    Advice {
        // A silent node has a finding of its own.
        urgency: Urgency::Now(recovery::await_quorum()),
        finding,
        remedy,
    }
}

fn describe_wait(names: &[&str], awaited: &AwaitedMembers) -> String {
    let mut reasons = Vec::new();
    if !awaited.silent.is_empty() {
        reasons.push(format!("no answer from {}", join(&awaited.silent)));
    }
    if !awaited.with_data.is_empty() {
        let with_data = join(&awaited.with_data);
        reasons.push(format!("the data is on {with_data}, without a quorum"));
    }
    let verbs = if names.len() == 1 {
        "has no data, and waits"
    } else {
        "have no data, and wait"
    };
    format!("{} {verbs}: {}", names.join(", "), reasons.join("; "))
}
