//! Adds, removes or replaces a member of a running cluster.

use crate::addresses::check_members;
use crate::cluster_access::ClusterAccess;
use crate::membership::{JoiningNode, Membership};
use crate::node::{FIRST_BOOT_TIMEOUT, RemoteNode};
use crate::protection;
use imgbuild_base::{AnyError, Failure, NodeName};
use imgbuild_cluster::config::JoinMode;
use imgbuild_engine::build;
use imgbuild_engine::project::request::BuildRequest;
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberChange {
    Add,
    /// The node has lost its data and rejoins as a new member.
    Replace {
        /// Whether a healthy member's data may be discarded.
        may_serve: bool,
    },
    Remove,
}

/// Changes the membership of the request's single node, and returns the resulting members.
pub fn run(request: &BuildRequest, change: MemberChange) -> Result<BTreeSet<NodeName>, AnyError> {
    check_members(&request.project.recipe)?;
    let cluster = ClusterAccess::find(request)?;
    let membership = Membership {
        client: &cluster.client,
        addresses: &cluster.addresses.members,
    };
    let [node] = request.nodes()[..] else {
        return Err(Failure::Other.error("only one node can join or leave at a time"));
    };
    if change != MemberChange::Remove && node.member().is_none() {
        let text = format!("{} has `member = false` in the recipe", node.name);
        let hint = "remove that setting, rebuild, and reflash the node's disk so that it can join";
        return Err(Failure::Recipe.error(text).hint(hint));
    }
    // Reach the new node first, so that no member is removed for a replacement that cannot join.
    let newcomer = match change {
        MemberChange::Remove => None,
        MemberChange::Add | MemberChange::Replace { .. } => {
            let newcomer = RemoteNode::find(node.name.as_str(), &cluster.addresses, &cluster.keys)?;
            newcomer.wait_for_agent(FIRST_BOOT_TIMEOUT, &request.events)?;
            newcomer.lock()?;
            Some(newcomer)
        }
    };
    let nodes = &request.project.recipe.nodes;
    let mut others = membership.current_members(nodes)?;
    let is_member = others.remove(&node.name);
    let mut systems = Vec::new();
    if newcomer.is_some() {
        for mode in [JoinMode::Founds, JoinMode::Joins(others)] {
            systems.extend(build::node_systems(request, &cluster.secret, &mode)?);
        }
    }
    if let (Some(reached), Some(system)) = (&newcomer, systems.first()) {
        protection::check_kind(system, &reached.health()?.protection)?;
    }
    match change {
        MemberChange::Remove => membership.remove(node, true)?,
        MemberChange::Replace { may_serve } if is_member => membership.remove(node, may_serve)?,
        MemberChange::Replace { .. } | MemberChange::Add => {}
    }
    if let (Some(reached), [founding, system], Some(node)) =
        (&newcomer, &systems[..], node.member())
    {
        let newcomer = JoiningNode {
            node,
            reached,
            system,
            founding: &founding.own,
        };
        membership.add(newcomer, &request.events)?;
    }
    membership.current_members(nodes)
}
