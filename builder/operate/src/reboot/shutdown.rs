//! Powers off one node, or the whole cluster.

use crate::cluster_access::ClusterAccess;
use crate::node::{RemoteNode, query_each};
use crate::progress::patience::{PollResult, wait_for};
use crate::reboot;
use crate::rollout::{Rollout, RolloutOptions};
use imgbuild_base::{AnyError, Events, Failure};
use imgbuild_engine::project::request::BuildRequest;
use std::time::Duration;

const SHUTDOWN_TIMEOUT: Duration = Duration::from_mins(5);

/// Powers off the request's node, once the others have taken over its work. Returns its name.
pub fn node(request: &BuildRequest, options: &RolloutOptions) -> Result<Vec<String>, AnyError> {
    let access = ClusterAccess::find(request)?.with_listed_members(request);
    let nodes = access.nodes(request)?;
    for node in &nodes {
        reboot::lock_for_reboot(node)?;
        let rollout = Rollout::begin(
            access.rollout_context(request, options),
            "imgbuild shutdown",
        )?;
        rollout.shut_down(node)?;
        wait_until_down(node, &request.events)?;
    }
    Ok(node_names(&nodes))
}

/// Powers off all nodes that respond: the members last, because the others may need etcd in order
/// to stop. Returns their names in that order.
pub fn cluster(request: &BuildRequest) -> Result<Vec<String>, AnyError> {
    let access = ClusterAccess::find(request)?.with_listed_members(request);
    let all = access.nodes(request)?;
    let (mut members, mut others, mut silent) = (Vec::new(), Vec::new(), Vec::new());
    for (node, answer) in all.iter().zip(query_each(&all, RemoteNode::probe)) {
        let mut addresses = access.addresses.members.iter();
        match answer {
            Err(_) => silent.push(node.name),
            Ok(()) if addresses.any(|it| it.node.as_deref() == Some(node.name)) => {
                members.push(*node);
            }
            Ok(()) => others.push(*node),
        }
    }
    others
        .iter()
        .chain(&members)
        .try_for_each(|node| reboot::lock_for_reboot(node).map(drop))?;
    for group in [&others, &members] {
        group.iter().try_for_each(RemoteNode::power_off)?;
        for node in group {
            wait_until_down(node, &request.events)?;
        }
    }
    if !silent.is_empty() {
        let silent = silent.join(", ");
        let error = Failure::Cluster.error(format!("cannot reach {silent} over ssh"));
        return Err(error.hint(
            "all nodes that responded were shut down. Check the consoles of the rest: they may already be off",
        ));
    }
    Ok(node_names(&[others, members].concat()))
}

fn wait_until_down(node: &RemoteNode<'_>, events: &Events) -> Result<(), AnyError> {
    let name = node.name;
    let look = || {
        node.probe()
            .map_or(PollResult::Done(()), PollResult::NotYet)
    };
    wait_for(
        &format!("shutting down {name}"),
        SHUTDOWN_TIMEOUT,
        events,
        look,
    )
    .map_err(|()| {
        let error = Failure::Cluster.error(format!("{name} has not shut down"));
        error.hint(format!("for the reason, run `imgbuild logs NAME {name}`"))
    })
}

fn node_names(nodes: &[RemoteNode<'_>]) -> Vec<String> {
    nodes.iter().map(|node| node.name.to_owned()).collect()
}
