//! Chooses how members that have lost their data get it back.

use super::cure::{Cure, CureOrder};
use super::finding::{Advice, ExpectedCluster, Urgency};
use crate::node::{EtcdStart, StartFailure};
use crate::survey::{Survey, SurveyedMember};
use imgbuild_cluster::Quorum;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Recovery<'a> {
    /// The others have a quorum, or the only other one has every acknowledged write.
    Rejoin,
    /// Enough members have their data, and only need to meet.
    AwaitQuorum,
    FromSurvivor,
    /// With the member that has the newest snapshot, if any has one.
    FromSnapshot(Option<&'a str>),
}

/// Returns what the node of a member that does not respond reports about its etcd.
pub(super) fn find_report<'a>(
    member: &SurveyedMember,
    expected: ExpectedCluster<'a>,
) -> Option<&'a EtcdStart> {
    let start = &expected.nodes.get(&member.name)?.as_ref().ok()?.etcd_start;
    (member.answer.is_err() && start.is_explained()).then_some(start)
}

fn choose<'a>(survey: &Survey, expected: ExpectedCluster<'a>) -> Recovery<'a> {
    if survey.failure_tolerance().is_some() {
        return Recovery::Rejoin;
    }
    let members = Vec::from_iter(survey.members.iter().filter(|member| !survey.lacks(member)));
    let is_intact = |member: &SurveyedMember| {
        find_report(member, expected).is_none() && !survey.strangers.contains(&member.name)
    };
    // Its database is newer than any snapshot.
    let has_database = |member: &SurveyedMember| {
        find_report(member, expected)
            .is_some_and(|start| start.failure == Some(StartFailure::DamagedLog))
    };
    match members.iter().filter(|member| is_intact(member)).count() {
        0 if members.iter().any(|member| has_database(member)) => Recovery::FromSurvivor,
        0 => Recovery::FromSnapshot(find_newest_snapshot(expected)),
        intact if intact >= Quorum::of(members.len()).majority() => Recovery::AwaitQuorum,
        _ if members.len() == 2 => Recovery::Rejoin,
        _ => Recovery::FromSurvivor,
    }
}

fn find_newest_snapshot(expected: ExpectedCluster<'_>) -> Option<&str> {
    let ages = expected.nodes.iter().filter_map(|(name, state)| {
        Some((state.as_ref().ok()?.snapshots.local?.age?, name.as_str()))
    });
    ages.min().map(|(_, name)| name)
}

/// Completes a finding about a member that has no usable data.
pub(super) fn advise(
    finding: String,
    name: &str,
    survey: &Survey,
    expected: ExpectedCluster<'_>,
) -> Advice {
    let member = survey.find_by_name(name);
    let is_new = member.is_some_and(|member| survey.lacks(member));
    let rejoin = format!(
        "member NAME {} {name}",
        if is_new { "add" } else { "replace" }
    );
    let explain = |cure: Cure, effect: &str| (format!("{}, which {effect}", cure.step), cure);
    let (remedy, cure) = match choose(survey, expected) {
        Recovery::Rejoin => explain(
            CureOrder::Member.run(rejoin),
            "sets any data of its own aside, and copies the cluster's",
        ),
        Recovery::AwaitQuorum => (
            format!("once the other members have a quorum, run `imgbuild {rejoin}`"),
            await_quorum(),
        ),
        Recovery::FromSurvivor => explain(
            CureOrder::Data.run("restore NAME --from-survivor"),
            "rebuilds the cluster from the data that is left",
        ),
        Recovery::FromSnapshot(Some(node)) => explain(
            CureOrder::Data.run(format!("restore NAME --from-member {node}")),
            "restores the members' newest snapshot. Later writes are lost",
        ),
        Recovery::FromSnapshot(None) => (
            "no member has data or a snapshot: run `imgbuild restore NAME FILE`".to_owned(),
            CureOrder::Data.act("restore a snapshot of your own: see docs/backup.md"),
        ),
    };
    Advice {
        urgency: Urgency::Now(cure),
        finding,
        remedy: expected.fill_recipe_name(&remedy),
    }
}

pub(super) fn await_quorum() -> Cure {
    CureOrder::Startup.act("wait for the members to meet, or check the network between them")
}
