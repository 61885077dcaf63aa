//! Decides whether the cluster can do without a node for a while.

use super::change::{ChangeImpact, RolloutContext, RolloutOptions};
use crate::api::AlarmKind;
use crate::diagnosis::{Checks, ClusterFault, ComparedSize, DataVerdict, Diagnosis, diagnose};
use crate::node::{FirstBoot, NodeProblem, ProblemKind, RemoteNode, query_each};
use crate::progress::patience::{PollResult, wait_for};
use crate::survey::SurveyedMember;
use imgbuild_base::{AnyError, Failure};
use std::time::Duration;

/// How long to wait for an unhealthy cluster to recover. Busy members occasionally miss a request,
/// and restarted ones need a moment.
pub(super) const UNHEALTHY_GRACE: Duration = Duration::from_secs(30);

/// Fails unless etcd keeps its quorum during the change.
pub(super) fn check_etcd(
    cx: RolloutContext<'_>,
    node: &str,
    impact: ChangeImpact,
) -> Result<(), AnyError> {
    // Any trial may end in a reboot.
    let may_stop = impact.stops_etcd || impact.is_trial && !impact.is_resumed;
    if !may_stop || impact.is_rescue || cx.member_address(node).is_none() {
        return Ok(());
    }
    let healthy = wait_for("waiting for etcd", UNHEALTHY_GRACE, cx.events, || {
        let diagnosis = diagnose(cx.client, &cx.addresses.members, Checks::Writes);
        // Restarting a member that is already down does no harm, and may repair it.
        let own = diagnosis.survey.find_by_name(node);
        if own.is_some_and(|own| own.answer.is_err()) {
            return PollResult::Done(None);
        }
        match find_etcd_blocker(&diagnosis, node, cx.options) {
            Some(why) => PollResult::NotYet(why),
            None => PollResult::Done(Some(diagnosis)),
        }
    });
    let Some(mut diagnosis) = healthy.map_err(|why| unhealthy_error(&why))? else {
        return Ok(());
    };
    add_data_verdict(cx, &mut diagnosis);
    if let Some(why) = find_etcd_blocker(&diagnosis, node, cx.options) {
        return Err(unhealthy_error(&why));
    }
    let is_needed = diagnosis.survey.failure_tolerance() == Some(0);
    if is_needed && impact.stops_etcd && !cx.options.may_interrupt {
        let error = Failure::Cluster.error(format!(
            "the cluster cannot accept writes while {node} restarts: every healthy member is needed"
        ));
        return Err(error.hint("pass --yes to accept that writes fail until it is back"));
    }
    Ok(())
}

fn add_data_verdict(cx: RolloutContext<'_>, diagnosis: &mut Diagnosis) {
    match cx.data.get() {
        Some(verdict) => diagnosis.data = verdict.clone(),
        None => diagnosis.compare_data(cx.client, ComparedSize::Small),
    }
    // More members may respond the next time.
    if diagnosis.data != DataVerdict::NotCompared {
        cx.data.get_or_init(|| diagnosis.data.clone());
    }
    diagnosis.warn_if_not_compared(cx.events);
}

fn unhealthy_error(why: &str) -> AnyError {
    let error = Failure::Cluster.error(format!("the cluster is not healthy: {why}"));
    error.hint(
        "`imgbuild status NAME` shows how to fix it. To go on without the faulty member, pass \
         --ignore-unhealthy NODE",
    )
}

/// Fails unless the other nodes can take over the services. Problems that this node has too, which
/// are `own`, do not count: otherwise a fault on all nodes could never be repaired.
pub(super) fn check_peers(
    cx: RolloutContext<'_>,
    node: &str,
    impact: ChangeImpact,
    own: &[NodeProblem],
) -> Result<(), AnyError> {
    if impact.is_resumed || impact.is_rescue {
        return Ok(());
    }
    let peers = peers_to_check(cx, node)?;
    let find_unhealthy = || {
        let answers = query_each(&peers, RemoteNode::problems_or_failure);
        peers.iter().zip(answers).find_map(|(peer, problems)| {
            let mut problems = problems.into_iter();
            let problem = problems.find(|it| blocks_others(it) && !it.is_among(own))?;
            Some((peer.name, problem))
        })
    };
    if impact.only_replaces_files() {
        if let Some((peer, problem)) = find_unhealthy() {
            cx.events
                .warn_once(format!("{peer} is not healthy: {problem}"));
        }
        return Ok(());
    }
    let look = || {
        let found = find_unhealthy().or_else(|| find_trial(cx, node, &peers));
        found.map_or(PollResult::Done(()), PollResult::NotYet)
    };
    wait_for("checking the other nodes", UNHEALTHY_GRACE, cx.events, look).map_err(
        |(peer, problem)| {
            let error = Failure::Cluster.error(format!(
                "{node} was not changed, because {peer} is not healthy: {}",
                problem.with_output()
            ));
            error.hint(format!(
                "repair {peer} first, or pass --ignore-unhealthy {peer} to risk an outage"
            ))
        },
    )
}

/// Returns a member or one of `peers` that is on trial, and so may reboot at any moment.
fn find_trial<'a>(
    cx: RolloutContext<'a>,
    node: &str,
    peers: &[RemoteNode<'a>],
) -> Option<(&'a str, NodeProblem)> {
    let is_up = |name| cx.member_status(name).is_some();
    let (is_member, is_needed) = (cx.member_address(node).is_some(), is_up(node));
    // Restarting a member that is already down does no harm.
    if is_member && !is_needed {
        return None;
    }
    let others = cx.recipe.nodes.iter().filter_map(|other| {
        let name = other.name.as_str();
        let counts = peers.iter().any(|it| it.name == name)
            || is_member && cx.member_address(name).is_some();
        let is_asked = counts && other.access.deploy && name != node && !is_exempt(cx, name);
        is_asked.then(|| RemoteNode::find(name, cx.addresses, cx.keys).ok())?
    });
    let others: Vec<RemoteNode<'a>> = others.collect();
    let states = query_each(&others, RemoteNode::generations);
    others.iter().zip(states).find_map(|(other, state)| {
        let why = match state {
            // Its timer is stopped, and it may be waiting for this very change.
            Ok(state) if state.first_boot == Some(FirstBoot::WaitingForPeers) => return None,
            Ok(state) if state.on_trial => format!("generation {} is on trial", state.running),
            // The change on trial may be what keeps ssh from responding.
            Err(error) if error.is_transient() && is_up(other.name) => {
                format!("cannot check whether it is on trial: {}", error.reason())
            }
            Err(error) if !error.is_transient() => {
                let (name, why) = (other.name, error.reason());
                cx.events
                    .warn_once(format!("cannot check whether {name} is on trial: {why}"));
                return None;
            }
            _ => return None,
        };
        Some((other.name, NodeProblem::new(ProblemKind::Unfinished, why)))
    })
}

/// Whether a node's agent is not asked. A member that is not yet moved has none.
fn is_exempt(cx: RolloutContext<'_>, name: &str) -> bool {
    let is_foreign = || {
        let answer = cx
            .member_address(name)
            .and_then(|member| cx.client.status(&member.endpoint).ok());
        answer.is_some_and(|(_, connection)| connection.is_foreign)
    };
    cx.options.is_ignored(name) || cx.recipe.cluster.is_taking_over && is_foreign()
}

/// Whether a node with this problem keeps the others from stopping.
pub(super) const fn blocks_others(problem: &NodeProblem) -> bool {
    matches!(
        problem.kind,
        ProblemKind::Check | ProblemKind::Unchecked | ProblemKind::Unfinished
    )
}

/// Returns the other nodes that have checks or hooks to wait for.
fn peers_to_check<'a>(cx: RolloutContext<'a>, node: &str) -> Result<Vec<RemoteNode<'a>>, AnyError> {
    let mut peers = Vec::new();
    for peer in &cx.recipe.nodes {
        let name = peer.name.as_str();
        if name == node
            || is_exempt(cx, name)
            || peer.checks.is_empty() && peer.after_restart.is_empty()
        {
            continue;
        }
        // `imgbuild run --node` starts only some nodes.
        if peer.access.deploy && cx.addresses.ssh_address(name).is_some() {
            peers.push(RemoteNode::find(name, cx.addresses, cx.keys)?);
        } else {
            cx.events.warn_once(format!(
                "cannot run the checks of {name}: it needs `access.deploy` and a known address"
            ));
        }
    }
    Ok(peers)
}

/// Returns the reason why the member `node` may not be stopped now, if any.
fn find_etcd_blocker(
    diagnosis: &Diagnosis,
    node: &str,
    options: &RolloutOptions,
) -> Option<String> {
    let survey = &diagnosis.survey;
    // If this member accepts no writes either, the change may be the repair.
    let is_shared = |fault: &ClusterFault<'_>| {
        matches!(fault, ClusterFault::FailedWrite { .. })
            && diagnosis.failed_writes.contains_key(node)
    };
    let is_excused = |fault: &ClusterFault<'_>| {
        is_shared(fault) || fault.is_limited_to(|name| options.is_ignored(name))
    };
    if let Some(fault) = diagnosis.list_faults().iter().find(|it| !is_excused(it)) {
        return Some(fault.to_string());
    }
    // Ignore NOSPACE: a full database accepts no writes anyway, and the deploy may be raising its
    // quota.
    let is_corrupt = |kind| kind == AlarmKind::Corrupt;
    if survey.alarms.iter().any(|alarm| is_corrupt(alarm.kind)) {
        return Some("a member's data is inconsistent with the others".to_owned());
    }
    let is_silent =
        |member: &&SurveyedMember| member.answer.is_err() && !options.is_ignored(&member.name);
    if let Some(silent) = survey.members.iter().find(is_silent) {
        return Some(format!("{} does not respond", silent.name));
    }
    let is_learner = |member: &&SurveyedMember| {
        let listed = member.listed.as_ref();
        listed.is_some_and(|listed| listed.is_learner)
    };
    if let Some(learner) = survey.members.iter().find(is_learner) {
        return Some(format!("{} is a learner", learner.name));
    }
    let has_quorum = survey.failure_tolerance().is_some();
    (!has_quorum).then(|| "there is no quorum".to_owned())
}
