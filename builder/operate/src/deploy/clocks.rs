//! Compares the nodes' clocks with the certificates about to be deployed.
//!
//! A node without a hardware clock or a time server starts at the issue time of its own
//! certificates (`/usr/lib/clock-epoch`, systemd(1)). Months later, it would reject another
//! member's new certificates as not yet valid, so its clock is set forward. A time server would undo
//! that, and is more likely to be right than this machine.

use super::NodePlan;
use crate::node::loaded_ca::leaf_period;
use crate::node::{NodeState, RemoteNode};
use crate::rollout::RolloutContext;
use crate::survey::Survey;
use imgbuild_base::{AnyError, DAY, Epoch, Failure, counted, date};
use imgbuild_cluster::CLOCK_FLOOR;
use imgbuild_engine::lock::is_in_future;
use imgbuild_engine::project::epoch::system_time;

/// A node's clock that predates the new certificates.
struct LateClock<'a> {
    node: RemoteNode<'a>,
    time: Epoch,
}

/// Advances clocks that predate the plan's newest certificates to the time at which a node with
/// those certificates would start. Slightly slow clocks are left alone: certificates are backdated,
/// and older agents cannot set the clock.
///
/// # Errors
/// Fails before any clock is set if the certificates would not be valid on a node.
pub(super) fn advance(
    plans: &[&NodePlan<'_>],
    survey: &Survey,
    cx: RolloutContext<'_>,
) -> Result<(), AnyError> {
    let Some(floor) = plans.iter().filter_map(|plan| clock_floor(plan)).max() else {
        return Ok(());
    };
    plans
        .iter()
        .try_for_each(|plan| check_early(plan, floor, cx))?;
    let mut movable = Vec::new();
    for clock in find_late(plans, survey, floor, cx)? {
        if may_move(&clock, cx)? {
            movable.push(clock);
        }
    }
    for LateClock { node, time } in movable {
        cx.events.note(format!(
            "setting the clock of {} forward by {}, to {}, so that the new certificates are valid there",
            node.name,
            counted((floor.seconds() - time.seconds()) / DAY, "day"),
            date(floor)
        ));
        // Any other node does that itself when it gets the certificates.
        if survey.find_by_name(node.name).is_some() {
            node.advance_clock(floor)?;
        }
    }
    Ok(())
}

/// Also looks at the members that get nothing, because they must accept the others.
fn find_late<'a>(
    plans: &[&'a NodePlan<'_>],
    survey: &'a Survey,
    floor: Epoch,
    cx: RolloutContext<'a>,
) -> Result<Vec<LateClock<'a>>, AnyError> {
    let planned = plans
        .iter()
        .filter_map(|plan| Some((plan.name(), plan.state.time?)));
    let mut times = Vec::from_iter(planned);
    for member in &survey.members {
        let ahead = member
            .answer
            .as_ref()
            .ok()
            .and_then(|answer| answer.clock_ahead);
        let time = ahead.map(|ahead| system_time().seconds().saturating_add_signed(ahead));
        if times.iter().all(|(name, _)| *name != member.name) {
            times.extend(time.and_then(|time| Some((member.name.as_str(), time.try_into().ok()?))));
        }
    }
    times.retain(|(_, time)| is_in_future(floor, *time));
    let find = |(name, time)| {
        let node = RemoteNode::find(name, cx.addresses, cx.keys)?;
        Ok(LateClock { node, time })
    };
    times.into_iter().map(find).collect()
}

/// Whether no time server has set the clock. If one has, fails unless the node is broken already, because the
/// deploy may be what gives it a better server.
fn may_move(
    LateClock { node, time }: &LateClock<'_>,
    cx: RolloutContext<'_>,
) -> Result<bool, AnyError> {
    let state = node.health()?;
    if !node.has_time_server(&state)? {
        return Ok(true);
    }
    let finding = format!(
        "the new certificates are not valid yet on {}: {}",
        node.name,
        compare_with_server(*time)
    );
    if leaf_period(&state).is_some_and(|period| *time < period.from) {
        cx.events.warn(finding);
    } else {
        refuse(node.name, finding, cx)?;
    }
    Ok(false)
}

/// Fails if a node's clock is past the end of the new certificates, or if this machine would date them back.
fn check_early(plan: &NodePlan<'_>, floor: Epoch, cx: RolloutContext<'_>) -> Result<(), AnyError> {
    let (name, state) = (plan.name(), &plan.state);
    let Some(time) = state.time.filter(|time| is_in_future(*time, system_time())) else {
        return Ok(());
    };
    if is_backdated(state, floor, time) && plan.node.has_time_server(state)? {
        let clocks = compare_with_server(time);
        return refuse(
            name,
            format!("the new certificates are older than those of {name}: {clocks}"),
            cx,
        );
    }
    let is_working = leaf_period(state).is_some_and(|period| period.contains(time));
    if is_working
        && plan
            .source
            .certificates_until()
            .is_some_and(|until| until <= time)
    {
        let finding = format!(
            "the new certificates have already expired on {name}: its clock shows {}, and this machine's {}",
            date(time),
            date(system_time())
        );
        return refuse(name, finding, cx);
    }
    Ok(())
}

/// Whether the node has certificates from after `floor` that are valid at its own `time`.
fn is_backdated(state: &NodeState, floor: Epoch, time: Epoch) -> bool {
    state
        .certificates_from
        .is_some_and(|from| floor < from && !is_in_future(from, time))
}

fn compare_with_server(time: Epoch) -> String {
    format!(
        "a time server has set its clock to {}, but this machine's clock shows {}",
        date(time),
        date(system_time())
    )
}

/// Only warns about an ignored node, so that one wrong clock cannot keep the others from their certificates.
fn refuse(node: &str, finding: String, cx: RolloutContext<'_>) -> Result<(), AnyError> {
    if cx.options.is_ignored(node) {
        cx.events.warn(finding);
        return Ok(());
    }
    Err(Failure::Cluster.error(finding).hint(format!(
        "correct the clock that is wrong, and run the same command again. To go on although {node} may stop \
         working, pass --ignore-unhealthy {node}"
    )))
}

/// Returns the earliest time that the node's clock can show after the deploy.
fn clock_floor(plan: &NodePlan<'_>) -> Option<Epoch> {
    Some(plan.source.system()?.own.at(CLOCK_FLOOR)?.meta.mtime)
}
