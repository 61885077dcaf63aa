//! Advances node clocks that predate the certificates about to be deployed.
//!
//! A node without a hardware clock or a time server starts at the issue time of its own
//! certificates (`/usr/lib/clock-epoch`, systemd(1)). Months later, it would reject another
//! member's new certificates as not yet valid.

use super::{DeploySource, NodePlan};
use crate::addresses::ClusterAddresses;
use crate::node::{NodeError, RemoteNode};
use crate::survey::Survey;
use imgbuild_base::Epoch;
use imgbuild_cluster::CLOCK_FLOOR;
use imgbuild_pki::BACKDATED_SECONDS;
use std::time::{SystemTime, UNIX_EPOCH};

/// Advances clocks that predate the plan's newest certificates to the time at which a node with
/// those certificates would start. Slightly slow clocks are left alone: certificates are backdated,
/// and older agents cannot set the clock.
pub(super) fn advance(
    nodes: &[&NodePlan<'_>],
    survey: &Survey,
    addresses: &ClusterAddresses,
) -> Result<(), NodeError> {
    let newest = nodes
        .iter()
        .filter_map(|planned| Some((clock_floor(planned)?, planned.node.keys)));
    let Some((floor, keys)) = newest.max_by_key(|(floor, _)| *floor) else {
        return Ok(());
    };
    let ours = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs());
    let first = floor.seconds().saturating_sub(BACKDATED_SECONDS);
    let late = survey.members.iter().filter(|member| {
        let answer = member.answer.as_ref().ok();
        let ahead = answer.and_then(|answer| answer.clock_ahead);
        let theirs = ahead.map(|ahead| ours.saturating_add_signed(ahead));
        // If /version is served on another port, fall back to the time that the agent reports.
        let planned = nodes.iter().find(|planned| planned.name() == member.name);
        let told = || Some(planned?.state.time?.seconds());
        theirs.or_else(told).is_some_and(|time| time < first)
    });
    for member in late {
        RemoteNode::find(&member.name, addresses, keys)?.advance_clock(floor)?;
    }
    Ok(())
}

/// Returns the earliest time that the node's clock can show after the deploy.
fn clock_floor(planned: &NodePlan<'_>) -> Option<Epoch> {
    match &planned.source {
        DeploySource::Built(system) | DeploySource::Renewed(system, _) => {
            Some(system.own.at(CLOCK_FLOOR)?.meta.mtime)
        }
        DeploySource::Before(_) => None,
    }
}
