//! Clocks that are behind the certificates which their nodes are about to see.
//!
//! A node without its own clock and without a time server starts at the time of its own certificates
//! (`/usr/lib/clock-epoch`, systemd(1)). Months later it would refuse those that another member has got as
//! not valid yet.

use super::{DeploySource, NodePlan};
use crate::addresses::Addresses;
use crate::node::{NodeError, RemoteNode};
use crate::survey::Survey;
use imgbuild_base::Epoch;
use imgbuild_cluster::CLOCK_FLOOR;
use imgbuild_pki::BACKDATED_SECONDS;
use std::time::{SystemTime, UNIX_EPOCH};

/// Sets those clocks forward that are before the newest certificates of the plan, to the time at which a
/// node with these certificates would start. Clocks that are a little behind stay as they are: certificates
/// are back-dated, and an older agent cannot set a clock.
pub(super) fn advance(
    nodes: &[NodePlan<'_>],
    survey: &Survey,
    addresses: &Addresses,
) -> Result<(), NodeError> {
    let newest = nodes
        .iter()
        .filter_map(|planned| Some((floor(planned)?, planned.node.keys)));
    let Some((floor, keys)) = newest.max_by_key(|(floor, _)| *floor) else {
        return Ok(());
    };
    let ours = SystemTime::now().duration_since(UNIX_EPOCH);
    let ours = ours.map_or(0, |since| since.as_secs());
    let first = floor.seconds().saturating_sub(BACKDATED_SECONDS);
    let late = survey.members.iter().filter(|member| {
        let answer = member.answer.as_ref().ok();
        let ahead = answer.and_then(|answer| answer.clock_ahead);
        let theirs = ahead.map(|ahead| ours.saturating_add_signed(ahead));
        // Where /version is served elsewhere, only the node itself tells.
        let planned = nodes.iter().find(|planned| planned.name() == member.name);
        let told = || Some(planned?.state.time?.seconds());
        theirs.or_else(told).is_some_and(|time| time < first)
    });
    for member in late {
        RemoteNode::find(&member.name, addresses, keys)?.advance_clock(floor)?;
    }
    Ok(())
}

/// The earliest time at which a node's clock starts with what is planned for it.
fn floor(planned: &NodePlan<'_>) -> Option<Epoch> {
    match &planned.source {
        DeploySource::Built(system) | DeploySource::Renewed(system, _) => {
            Some(system.own.at(CLOCK_FLOOR)?.meta.mtime)
        }
        DeploySource::Before(_) => None,
    }
}
