//! Adds, removes or replaces the members of a running cluster.

pub(crate) mod capacity;
pub(crate) mod join_layer;
pub(crate) mod membership;
pub(crate) mod two_members;

use crate::advice::protection;
use crate::api::addresses::check_members;
use crate::cluster_access::ClusterAccess;
use crate::diagnosis::{Checks, ClusterFault, diagnose};
use crate::drift::running_etcd;
use crate::etcd_users::JoiningUsers;
use crate::node::{FIRST_BOOT_TIMEOUT, NodeError, NodeState, RemoteNode};
use crate::progress::patience::with_progress;
use crate::restore;
use crate::survey::Survey;
use crate::survey::leadership::retry_for;
use crate::takeover::{self, TakeoverCheck};
use capacity::LeaderDatabase;
use imgbuild_base::{AnyError, Failure, NodeName};
use imgbuild_cluster::config::JoinMode;
use imgbuild_engine::images::member_layer::MemberLayer;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::resolved::{MemberNode, Node};
use membership::{JoiningNode, Membership};
use std::collections::BTreeSet;
use std::time::Duration;
use two_members::PairRepair;

/// How long a node may take from answering ssh to creating the directories of etcd.
const LIMITS_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberChange {
    Add,
    /// The node has lost its data, and gets that of the others.
    Replace {
        /// Whether a healthy member's data may be discarded.
        may_serve: bool,
    },
    Remove,
}

/// A node that is ready to join, and that this process holds.
struct Newcomer<'a> {
    node: MemberNode<'a>,
    agent: RemoteNode<'a>,
    /// As in its image, which would found a cluster.
    founding: MemberLayer,
}

/// Changes the membership of the request's nodes, one at a time, and returns the resulting members.
pub fn run(request: &BuildRequest, change: MemberChange) -> Result<BTreeSet<NodeName>, AnyError> {
    check_members(&request.project.recipe)?;
    let mut nodes = request.nodes();
    if change != MemberChange::Add && nodes.len() > 1 {
        let error = Failure::Usage.error("only `add` takes several nodes");
        return Err(error.hint("run the command for one node at a time"));
    }
    let cluster = ClusterAccess::find(request)?.with_listed_members(request);
    let membership = Membership {
        client: &cluster.client,
        addresses: &cluster.addresses.members,
    };
    let recipe = &request.project.recipe;
    let all = &recipe.nodes;
    if change == MemberChange::Remove {
        for node in nodes {
            membership.remove(node, true)?;
        }
        return membership.current_members(all);
    }
    if nodes.len() > 1 {
        // An interrupted run may have added the first ones.
        let voters = membership.current_voters(all)?;
        nodes.retain(|node| !voters.contains(&node.name));
    }
    let survey = Survey::take(&cluster.client, &cluster.addresses.members);
    let has_foreign_members = !survey.list_foreign().is_empty();
    if has_foreign_members {
        check_takeover(request, &cluster, &survey, &nodes)?;
    }
    running_etcd::check_peer_urls(recipe, &survey)?;
    check_data(request, &cluster, &nodes)?;
    // Check all nodes first, so that no member is removed for a replacement that cannot join.
    let newcomers = nodes
        .into_iter()
        .map(|node| prepare_newcomer(request, &cluster, node));
    let newcomers = newcomers.collect::<Result<Vec<_>, _>>()?;
    for newcomer in newcomers.iter().filter(|_| has_foreign_members) {
        takeover::check_disk(&newcomer.agent, newcomer.node, &newcomer.founding.own)?;
    }
    for newcomer in newcomers {
        let Newcomer {
            node,
            agent,
            founding,
        } = &newcomer;
        let survivor = two_members::find_survivor(recipe, &survey, node)
            .filter(|_| change != MemberChange::Add);
        let mut others = match survivor {
            Some(survivor) => BTreeSet::from([survivor.name.clone()]),
            None => membership.current_members(all)?,
        };
        let is_member = others.remove(&node.name);
        let users = JoiningUsers::find(recipe, &cluster, *node, |other| {
            others.contains(&other.name)
        })?;
        let system = join_layer::compose(request, &cluster, *node, &JoinMode::Joins(others))?;
        let joining = JoiningNode {
            node: *node,
            reached: agent,
            users: &users,
            system: &system,
            founding: &founding.own,
        };
        joining.check_files()?;
        let may_discard = change == MemberChange::Replace { may_serve: true };
        if let Some(survivor) = survivor {
            let repair = PairRepair {
                request,
                cluster: &cluster,
                survivor,
                newcomer: joining,
                may_discard,
            };
            repair.run()?;
        } else {
            if change != MemberChange::Add && is_member {
                membership.remove(node, may_discard)?;
            }
            membership.add(joining, &request.events)?;
        }
        restore::relieve_member(request, *node, *agent);
    }
    membership.current_members(all)
}

/// Fails unless the nodes can join the members that were set up by hand.
fn check_takeover(
    request: &BuildRequest,
    cluster: &ClusterAccess,
    survey: &Survey,
    nodes: &[&Node],
) -> Result<(), AnyError> {
    let composer = request.composer(&cluster.secret)?;
    let check = TakeoverCheck {
        recipe: &request.project.recipe,
        lock: Some(&request.lock),
        composer: Some(&composer),
        client: &cluster.client,
        survey,
    };
    let members = Vec::from_iter(nodes.iter().filter_map(|node| node.member()));
    takeover::refuse_obstacles(&check.run(&members), &request.events)?;
    takeover::require_moved(survey, nodes)?;
    takeover::require_quorum(survey)
}

/// A new member may copy damaged data, which would then outvote the right one.
fn check_data(
    request: &BuildRequest,
    cluster: &ClusterAccess,
    nodes: &[&Node],
) -> Result<(), AnyError> {
    let diagnosis = with_progress("comparing the members' data", &request.events, || {
        diagnose(&cluster.client, &cluster.addresses.members, Checks::Data)
    });
    diagnosis.warn_if_not_compared(&request.events);
    let mut faults = diagnosis.list_faults();
    faults.retain(|it| {
        matches!(
            it,
            ClusterFault::OddData(_) | ClusterFault::UndecidedData(_)
        )
    });
    let is_chosen = |name: &str| nodes.iter().any(|node| node.name.as_str() == name);
    match faults.first() {
        Some(fault) if !faults.iter().any(|it| it.is_limited_to(is_chosen)) => {
            let error = Failure::Cluster.error(fault.to_string());
            Err(error.hint("repair that first: `imgbuild status NAME` shows how"))
        }
        _ => Ok(()),
    }
}

fn prepare_newcomer<'a>(
    request: &BuildRequest,
    cluster: &'a ClusterAccess,
    node: &'a Node,
) -> Result<Newcomer<'a>, AnyError> {
    let Some(node) = node.member() else {
        let text = format!("{} has `member = false` in the recipe", node.name);
        let hint = "remove that setting, rebuild, and reflash the node's disk so that it can join";
        return Err(Failure::Recipe.error(text).hint(hint));
    };
    let agent = cluster.find_node(node.node.name.as_str())?;
    agent.wait_for_agent(FIRST_BOOT_TIMEOUT, &request.events)?;
    agent.lock()?;
    // It joins with the recipe's settings.
    let version = running_etcd::find_locked_version(node.node, &request.lock);
    running_etcd::check_setup(&agent, node, version)?;
    JoiningUsers::check_disk(&request.project.recipe, &agent, node)?;
    let founding = join_layer::compose(request, cluster, node, &JoinMode::Founds)?;
    restore::relieve_member(request, node, agent);
    let state = await_limits(&agent)?;
    let is_signed = request.project.recipe.image.secure_boot.is_own();
    protection::check_kind(agent.name, node.image.encrypt, is_signed, &state.protection)?;
    if let Some(database) = LeaderDatabase::measure(cluster) {
        database.check_fit(agent.name, &state)?;
    }
    Ok(Newcomer {
        node,
        agent,
        founding,
    })
}

/// Returns the node's state once it includes etcd's limits. Older nodes never report them.
fn await_limits(agent: &RemoteNode<'_>) -> Result<NodeState, NodeError> {
    let query = || match agent.health() {
        Ok(state) if state.space.quota.is_none() => Err(()),
        answer => Ok(answer),
    };
    retry_for(LIMITS_TIMEOUT, query).unwrap_or_else(|()| agent.health())
}
