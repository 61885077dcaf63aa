//! Waits for a node that has just been installed.

use crate::api::addresses::{self, MemberAddress};
use crate::cluster_access::ClusterAccess;
use crate::node::problem_log::ProblemLog;
use crate::node::{NodeProblem, RemoteNode};
use crate::progress::patience::{PollResult, wait_for, with_progress};
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::resolved::Node;
use std::time::Duration;

/// Each query of a node's health slows down its boot.
const HEALTH_PAUSE: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FirstBoot {
    Healthy,
    /// The node runs, but its health may depend on these nodes, which do not run yet.
    AwaitsNodes(Vec<String>),
    /// The node runs, but the cluster still has the member from its previous disk.
    AwaitsReplacement,
    /// The node runs, but the cluster was formed without it.
    AwaitsAddition,
}

/// Calls `reboot`, then waits up to `timeout` for the node's agent, and as long again for its
/// health.
pub fn reboot_and_wait(
    request: &BuildRequest,
    node: &Node,
    timeout: Duration,
    reboot: impl FnOnce() -> Result<(), AnyError>,
) -> Result<FirstBoot, AnyError> {
    let (name, events) = (node.name.as_str(), &request.events);
    let mut cluster = ClusterAccess::find_unchecked(request)?;
    // Use the real addresses, even if `imgbuild run` is running this recipe.
    cluster.addresses = addresses::from_recipe(&request.project.recipe)?;
    let obstacle = with_progress("looking for the cluster", events, || {
        membership_obstacle(&cluster, node)
    });
    reboot()?;

    let remote = RemoteNode::find(name, &cluster.addresses, &cluster.keys)?;
    // A wrong host key is not final: the rescue system may still be shutting down.
    let answer = || {
        remote
            .boot_state()
            .map_or_else(PollResult::NotYet, PollResult::Done)
    };
    wait_for(&format!("waiting for {name} to boot"), timeout, events, answer).map_err(|error| {
        AnyError::from(error).while_doing(format!("{name} is installed, but has not come up")).hint(
            "check that the machine boots from its disk, not into the rescue system again. If your provider asks \
             for a boot loader's path, set \\EFI\\BOOT\\BOOTX64.EFI. Look at the machine's screen. Without one, \
             boot the rescue system, mount the disk's first partition, and read boot-error.txt. If that \
             file does not exist, check the recipe's network settings",
        )
    })?;
    if let Some(obstacle) = obstacle {
        return Ok(obstacle);
    }
    let absent = with_progress("looking for the other nodes", events, || {
        absent_members(&cluster, name)
    });
    if !absent.is_empty() {
        return Ok(FirstBoot::AwaitsNodes(absent));
    }
    let log = ProblemLog::new(name, events, None);
    let health = || match remote.problems_or_failure() {
        problems if problems.is_empty() => PollResult::Done(FirstBoot::Healthy),
        problems => {
            log.update(&problems);
            std::thread::sleep(HEALTH_PAUSE);
            PollResult::NotYet(problems)
        }
    };
    wait_for(
        &format!("waiting for {name} to become healthy"),
        timeout,
        events,
        health,
    )
    .map_err(|problems| {
        let problems: Vec<String> = problems.iter().map(NodeProblem::with_output).collect();
        let text = format!(
            "{name} has booted, but is not healthy: {}",
            problems.join("\n")
        );
        Failure::Cluster
            .error(text)
            .hint(format!("for details, run `imgbuild logs NAME {name}`"))
    })
}

fn other_members<'a>(
    cluster: &'a ClusterAccess,
    name: &'a str,
) -> impl Iterator<Item = &'a MemberAddress> {
    let members = cluster.addresses.members.iter();
    members.filter(move |member| member.node.as_deref() != Some(name))
}

/// A new disk can only join a running cluster as a founding member that has never started. Such a
/// member has no client URLs yet.
fn membership_obstacle(cluster: &ClusterAccess, node: &Node) -> Option<FirstBoot> {
    let name = node.member()?.node.name.as_str();
    let members = other_members(cluster, name)
        .find_map(|other| cluster.client.members(&other.endpoint).ok())?;
    match members.iter().find(|member| member.name == name) {
        Some(member) if member.client_urls.is_empty() => None,
        Some(_) => Some(FirstBoot::AwaitsReplacement),
        None => Some(FirstBoot::AwaitsAddition),
    }
}

/// An open ssh port is not enough, because it may be that of a rescue system.
fn absent_members(cluster: &ClusterAccess, name: &str) -> Vec<String> {
    let runs = |name: &str| {
        RemoteNode::find(name, &cluster.addresses, &cluster.keys)
            .is_ok_and(|node| node.probe().is_ok() && node.boot_state().is_ok())
    };
    let names = other_members(cluster, name).filter_map(|other| other.node.clone());
    names.filter(|other| !runs(other)).collect()
}
