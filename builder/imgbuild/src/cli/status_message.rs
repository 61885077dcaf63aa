//! The JSON form of a cluster's status, from which its text is formatted too.

use super::operate;
use crate::messages::operate as messages;
use imgbuild_base::{Digest, Epoch, NodeName, counted};
use imgbuild_operate::advice::{Advice, choose_cure};
use imgbuild_operate::node::{
    FirstBoot, GenerationState, LastSnapshot, NodeReplies, NodeState, QueryFailure,
};
use imgbuild_operate::survey::{MemberRole, Survey, SurveyedMember};
use std::collections::BTreeMap;

/// The digests of each node's shared layers.
pub(super) type BuiltLayers = BTreeMap<NodeName, Vec<Digest>>;

/// Converts a survey and its advice to their JSON form. `others` are the non-member nodes.
/// The verdict has `NAME` for the recipe.
pub(super) fn status_message(
    survey: &Survey,
    others: &[&str],
    nodes: &NodeReplies,
    built: &BuiltLayers,
    advice: Vec<Advice>,
) -> messages::Status {
    let verdict = state_verdict(&advice);
    let to_do: Vec<messages::ToDo> = advice
        .into_iter()
        .map(|advice| messages::ToDo {
            urgent: advice.is_urgent(),
            finding: advice.finding,
            remedy: advice.remedy,
        })
        .collect();
    let alarms = survey.alarms.iter();
    messages::Status {
        well: !to_do.iter().any(|advice| advice.urgent),
        verdict,
        may_fail: survey.failure_tolerance(),
        leader: survey.leader.map(|leader| survey.name_of(leader)),
        members: survey
            .members
            .iter()
            .map(|member| member_message(member, nodes))
            .collect(),
        others: others
            .iter()
            .map(|name| other_node_message(name, nodes))
            .collect(),
        nodes: nodes
            .iter()
            .filter_map(|node| node_message(node, built))
            .collect(),
        alarms: alarms
            .map(|alarm| operate::alarm_message(survey, *alarm))
            .collect(),
        to_do,
        unchecked: Vec::new(),
        copies: Vec::new(),
        copies_until: None,
        copies_last_long: false,
        packages_locked: None,
    }
}

fn state_verdict(advice: &[Advice]) -> String {
    match (choose_cure(advice), advice.len()) {
        (Some(cure), _) => format!("not healthy: {}", cure.step),
        (None, 0) => "healthy".to_owned(),
        (None, count) => format!("healthy, with {}", counted(count, "warning")),
    }
}

fn member_message(seen: &SurveyedMember, nodes: &NodeReplies) -> messages::Member {
    // etcd 3.5 does not report its quota.
    let ask_node = || Some(nodes.get(&seen.name)?.as_ref().ok()?.space.quota?.bytes);
    let answer = seen.answer.as_ref().map(|answer| {
        let (status, connection) = (&answer.status, &answer.connection);
        messages::Answer {
            version: status.version.clone(),
            storage_version: status.storage_version.clone(),
            term: status.term,
            index: status.index,
            size: status.size,
            in_use: status.in_use,
            quota: (status.quota > 0).then_some(status.quota).or_else(ask_node),
            certificate_until: connection.certificate_until.map(Epoch::seconds),
            clock_ahead: answer.clock_ahead,
        }
    });
    messages::Member {
        node: seen.name.clone(),
        id: seen.id().map(|id| id.to_string()),
        endpoint: seen.endpoint.as_ref().map(ToString::to_string),
        state: match (&answer, seen.role()) {
            (Err(reason), _) => (*reason).clone(),
            (Ok(_), role) => role.map_or("", MemberRole::as_str).to_owned(),
        },
        answer: answer.ok(),
    }
}

fn other_node_message(name: &str, nodes: &NodeReplies) -> messages::OtherNode {
    let state = match nodes.get(name) {
        None => "not queried".to_owned(),
        Some(Err(reason)) => reason.to_string(),
        Some(Ok(state)) if state.failed.is_empty() => "running".to_owned(),
        Some(Ok(state)) => {
            let units: Vec<&str> = state.failed.iter().map(String::as_str).collect();
            format!("{} failed", units.join(" and "))
        }
    };
    messages::OtherNode {
        node: name.to_owned(),
        state,
    }
}

fn node_message(
    (name, answer): (&String, &Result<NodeState, QueryFailure>),
    built: &BuiltLayers,
) -> Option<messages::NodeState> {
    let state = answer.as_ref().ok()?;
    let problems = state.problems.iter().map(|problem| messages::NodeProblem {
        kind: problem.kind.as_str(),
        subject: problem.subject.clone(),
        output: problem.output.clone(),
    });
    let snapshot = |last: LastSnapshot| messages::LastSnapshot {
        age: last.age,
        overdue: state.snapshots.is_overdue(last),
    };
    let running = state.generations.get(&state.running);
    let is_booted = running.is_some_and(|it| it.state == GenerationState::Booted);
    let layers = Some(state.identify_shared_layers()).filter(|layers| !layers.is_empty());
    let expected = built.iter().find(|(node, _)| node.as_str() == name);
    Some(messages::NodeState {
        node: name.clone(),
        shared_layers: layers
            .as_ref()
            .map(|layers| Digest::of(layers.concat().as_bytes()).short()),
        layers_of_checkout: layers
            .zip(expected)
            .map(|(own, (_, built))| built.iter().map(Digest::short).eq(own)),
        generation: state.running,
        on_trial: state.on_trial,
        booted: (!state.is_outdated()).then_some(is_booted),
        fallback: running.and_then(|it| it.fallback),
        waits_for_peers: state.first_boot == Some(FirstBoot::WaitingForPeers),
        next_generation: state.next_to_boot(),
        given_up: state.failed_trials().collect(),
        kernel: state.kernel.clone(),
        packages_locked: state.packages_locked.map(Epoch::seconds),
        certificates_until: state.certificates_until.map(Epoch::seconds),
        secure_boot: state.protection.verified_by(),
        encrypt: state.protection.encryption.as_str(),
        uptime: state.uptime,
        memory: state.memory.0,
        memory_available: state.memory.1,
        disk: state.state.0,
        disk_free: state.state.1,
        written: state.written,
        data_disks: state.data_disks.iter().map(Into::into).collect(),
        local_snapshot: state.snapshots.local.map(snapshot),
        off_site_snapshot: state.snapshots.off_site.map(snapshot),
        failed: state.failed.iter().cloned().collect(),
        problems: problems.collect(),
        data_in_ram: state.data_in_ram.iter().map(Into::into).collect(),
    })
}
