//! Defragmentation: releases the space of deleted keys in the members' databases.
//!
//! A member serves no requests while it is being defragmented. Members are therefore processed one
//! at a time, each after it and the previous one have caught up. The leader goes last, after
//! transferring its leadership.

use crate::api::addresses::MemberAddress;
use crate::api::{Alarm, AlarmKind, ApiError, Endpoint, EtcdClient, MemberId};
use crate::survey::Survey;
use crate::survey::leadership::{SETTLE_TIMEOUT, move_leader, retry_until_settled, wait_until};
use crate::takeover;
use imgbuild_base::{AnyError, ByteSize, Events, Failure, event::Unit};

#[derive(Clone, Copy, Debug, Default)]
pub struct DefragOptions {
    /// Whether to discard the history of keys first.
    pub compact: bool,
    /// Whether writes may stall if the cluster has no member to spare.
    pub may_interrupt: bool,
}

/// The result of a defragmentation.
#[derive(Clone, Debug, Default)]
pub struct DefragReport {
    /// In the order in which they were processed.
    pub members: Vec<DefragmentedMember>,
    /// Alarms that were cleared.
    pub disarmed: Vec<Alarm>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefragmentedMember {
    pub member: String,
    pub before: ByteSize,
    pub after: ByteSize,
}

/// A member to defragment.
struct DefragMember {
    name: String,
    id: MemberId,
    at: Endpoint,
    size: u64,
}

/// Defragments the members at `addresses`. Stops at the first failure, and is safe to run again.
pub fn defragment(
    client: &EtcdClient,
    addresses: &[MemberAddress],
    options: DefragOptions,
    events: &Events,
) -> Result<DefragReport, AnyError> {
    let survey = Survey::take(client, addresses);
    takeover::refuse_maintenance(&survey)?;
    let spare = survey.failure_tolerance().ok_or_else(|| {
        let error = Failure::Cluster.error("the cluster has no quorum");
        error.hint("`imgbuild status` shows which members are missing")
    })?;
    if spare == 0 && !options.may_interrupt {
        let error = Failure::Cluster.error(
            "the cluster cannot accept writes while a member is defragmented: every healthy member is needed",
        );
        return Err(
            error.hint("restart the members that are down, or pass --yes to accept that writes are blocked meanwhile")
        );
    }
    let (leaders, others): (Vec<DefragMember>, Vec<DefragMember>) =
        defrag_targets(&survey).partition(|target| Some(target.id) == survey.leader);
    if options.compact
        && let Some(target) = leaders.first().or(others.first())
    {
        compact_history(client, &target.at)?;
    }
    let task = events.start(
        "defragmenting",
        Some((leaders.len() + others.len()) as u64),
        Unit::Items,
    );
    let mut done = DefragReport::default();
    let is_corrupt = (survey.alarms.iter()).any(|alarm| alarm.kind == AlarmKind::Corrupt);
    for target in &others {
        await_compaction(client, target, is_corrupt)?;
        done.members.push(defragment_member(client, target)?);
        task.advance(1);
    }
    for target in &leaders {
        if spare > 0 {
            move_leader(client, addresses, &target.name, target.id, &target.at)?;
        }
        await_compaction(client, target, is_corrupt)?;
        done.members.push(defragment_member(client, target)?);
        task.advance(1);
    }
    done.disarmed = clear_resolved_alarms(client, addresses)?;
    Ok(done)
}

/// Returns the voting members that respond. Learners reject the request.
fn defrag_targets(survey: &Survey) -> impl Iterator<Item = DefragMember> {
    survey.voters().filter_map(|member| {
        let status = &member.answer.as_ref().ok()?.status;
        Some(DefragMember {
            name: member.name.clone(),
            id: status.id(),
            at: member.endpoint.clone()?,
            size: status.size,
        })
    })
}

/// Discards all history before the current revision.
fn compact_history(client: &EtcdClient, at: &Endpoint) -> Result<(), ApiError> {
    let revision = client.catch_up(at)?;
    match client.compact(at, revision) {
        // Nothing was written since the last compaction.
        Err(error) if error.is_compacted() => Ok(()),
        other => other,
    }
}

/// Waits until the member has applied the whole log and finished its compactions. Until then,
/// defragmenting keeps the deleted keys, and before etcd 3.5.23 and 3.6.5 it may overwrite a
/// database that the leader has just sent. `overlays/etcd/reclaim` does the same.
fn await_compaction(
    client: &EtcdClient,
    target: &DefragMember,
    is_corrupt: bool,
) -> Result<(), AnyError> {
    let wait = || {
        // etcd refuses to compact during a CORRUPT alarm.
        if is_corrupt {
            return client.catch_up(&target.at).map(drop);
        }
        // This discards nothing, but the member answers only after its earlier compactions.
        match client.compact(&target.at, 1) {
            Err(error) if error.is_compacted() => Ok(()),
            other => other,
        }
    };
    let answer = retry_until_settled(|| match wait() {
        Err(error) if !error.is_denial() => Err(error),
        answer => Ok(answer),
    });
    let answer = answer.map_err(|error| {
        let error = Failure::Cluster.error(format!(
            "{} has not caught up after {} s: {}; it and the remaining members were not changed",
            target.name,
            SETTLE_TIMEOUT.as_secs(),
            error.reason()
        ));
        error.hint("check `imgbuild status NAME`, and run this command again")
    })?;
    Ok(answer?)
}

fn defragment_member(
    client: &EtcdClient,
    target: &DefragMember,
) -> Result<DefragmentedMember, AnyError> {
    client.defragment(&target.at)?;
    if !wait_until(|| client.catch_up(&target.at).is_ok()) {
        return Err(Failure::Cluster.error(format!(
            "{} has not caught up after {} s; the remaining members were not changed",
            target.name,
            SETTLE_TIMEOUT.as_secs()
        )));
    }
    let (status, _) = client.status(&target.at)?;
    Ok(DefragmentedMember {
        member: target.name.clone(),
        before: ByteSize::bytes(target.size),
        after: ByteSize::bytes(status.size),
    })
}

/// Clears alarms whose cause is gone: the database has space again, or the member has left. etcd
/// never clears them itself.
pub fn clear_resolved_alarms(
    client: &EtcdClient,
    addresses: &[MemberAddress],
) -> Result<Vec<Alarm>, ApiError> {
    clear_alarms_if(client, addresses, is_resolved)
}

/// Like [`clear_resolved_alarms`], but also clears corruption alarms, because a restore gives all
/// members the same data.
pub fn clear_restored_alarms(
    client: &EtcdClient,
    addresses: &[MemberAddress],
) -> Result<Vec<Alarm>, ApiError> {
    clear_alarms_if(client, addresses, |survey, alarm| {
        alarm.kind == AlarmKind::Corrupt || is_resolved(survey, alarm)
    })
}

fn clear_alarms_if(
    client: &EtcdClient,
    addresses: &[MemberAddress],
    is_over: impl Fn(&Survey, Alarm) -> bool,
) -> Result<Vec<Alarm>, ApiError> {
    let survey = Survey::take(client, addresses);
    let leader = survey.leader.and_then(|leader| survey.find_by_id(leader));
    let Some(at) = leader.and_then(|leader| leader.endpoint.as_ref()) else {
        return Ok(Vec::new());
    };
    let over: Vec<Alarm> = survey
        .alarms
        .iter()
        .copied()
        .filter(|alarm| is_over(&survey, *alarm))
        .collect();
    for alarm in &over {
        client.clear_alarm(at, *alarm)?;
    }
    Ok(over)
}

/// Whether the cause of an alarm is gone.
fn is_resolved(survey: &Survey, alarm: Alarm) -> bool {
    let Some(member) = survey.find_by_id(alarm.member) else {
        // Removed members can be recognised only with a member list.
        let is_listed = survey.voters().next().is_some();
        return is_listed && alarm.member != MemberId::UNKNOWN;
    };
    let Ok(answer) = &member.answer else {
        return false;
    };
    let status = &answer.status;
    // Require 10% free space, or the next writes raise the alarm again. Before etcd 3.6, members do
    // not report their quota, so clear the alarm and let it return if needed.
    let has_room = status.quota == 0 || status.size < status.quota / 10 * 9;
    alarm.kind == AlarmKind::NoSpace && has_room
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::Member;
    use crate::survey::SurveyedMember;

    /// With two members, etcd cannot tell which one is corrupt and reports member 0.
    #[test]
    fn only_alarms_of_removed_members_clear_without_a_status() {
        let alarm = |member| Alarm {
            member: MemberId(member),
            kind: AlarmKind::Corrupt,
        };
        let mut survey = Survey::default();
        assert!(!is_resolved(&survey, alarm(7)), "nobody is known");
        survey.members.push(SurveyedMember {
            name: "a".to_owned(),
            endpoint: None,
            listed: Some(Member {
                id: MemberId(8),
                ..Member::default()
            }),
            answer: Err("off".to_owned()),
        });
        assert!(is_resolved(&survey, alarm(7)));
        assert!(!is_resolved(&survey, alarm(8)));
        assert!(!is_resolved(&survey, alarm(0)));
    }
}
