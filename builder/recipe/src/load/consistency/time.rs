//! Checks the members' Raft timing.

use crate::resolved::{MemberNode, Recipe, Warning};

/// Warns if members have different heartbeat or election times, which etcd expects to match.
pub(super) fn check_raft_timing(recipe: &Recipe) -> Option<Warning> {
    let pace = |node: &MemberNode<'_>| (node.tuning.heartbeat_ms, node.tuning.election_ms);
    let mut members = recipe.members();
    let first = members.next()?;
    let other = members.find(|other| pace(other) != pace(&first))?;
    Some(Warning::MixedPace {
        one: first.name.clone(),
        other: other.name.clone(),
    })
}
