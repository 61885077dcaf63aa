//! Gives running nodes the recipe's new names and addresses, and keeps their data.
//!
//! 1. Each changed node reboots into its new system, unless `flash --keep-state` has installed it.
//! 2. If etcd has no quorum then, the members forward their former addresses for a while.
//! 3. etcd's list of members gets the new addresses.
//! 4. An ordinary deploy ends the forwarding, and updates the remaining nodes.
//! 5. All nodes must be healthy: the steps before have waited only for ssh and etcd.
//!
//! Each step starts from what the nodes report, so an interrupted run is simply repeated.

use crate::cluster_access::ClusterAccess;
use crate::deploy::relocation::{Relocation, runs_system};
use crate::deploy::{self, DeployCallbacks, DeployOptions};
use crate::drift::moved_nodes::{MemberLookup, has_peer_urls};
use crate::node::{NodeError, NodeProblem, query_each};
use crate::progress::patience::with_progress;
use crate::restore::backup;
use crate::rollout::{RolloutOptions, await_health};
use crate::stage::{NodeMove, OperationStage};
use crate::survey::Survey;
use crate::survey::leadership::{SETTLE_TIMEOUT, retry_for};
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::Quorum;
use imgbuild_cluster::config::{FormerAddresses, JoinMode, peer_urls};
use imgbuild_engine::build;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::output::node_history::{
    FormerIdentity, MOVING_PAGE, NodeHistory, describe_former, explain_fixed_name,
};
use imgbuild_engine::project::request::{BuildRequest, node_index};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Addressing, Node};
use std::net::IpAddr;
use std::time::Duration;

/// How long to look for a node, which may have just been switched on.
const SEARCH_TIMEOUT: Duration = Duration::from_mins(1);

/// Moves the request's nodes. `given` has former names and addresses that no build has recorded.
pub fn run(
    request: &BuildRequest,
    mut options: DeployOptions,
    given: &[(String, FormerIdentity)],
    callbacks: DeployCallbacks<'_>,
) -> Result<(), AnyError> {
    let DeployCallbacks {
        consent, report, ..
    } = callbacks;
    let recipe = &request.project.recipe;
    let mut history = NodeHistory::read(recipe, &request.out);
    for (name, former) in given {
        let node = &recipe.nodes[node_index(recipe, name)?];
        history.add_former(&node.name, former.clone());
    }
    let nodes = options.rollout.choose_nodes(request)?;
    check_names(&nodes, &history)?;
    let former = collect_former_addresses(recipe, &history)?;
    let moves = list_moves(&nodes, &history);
    if !moves.is_empty() {
        report(OperationStage::Moving(&moves));
    }
    if !options.dry_run {
        // The question is about the outage.
        if !moves.is_empty() && !options.rollout.may_interrupt {
            consent(crate::deploy::Question::Continue)?;
        }
        history.write(backup::output_dir(request)?)?;
    }
    let problems = {
        // Dropping it releases the nodes for the deploy.
        let access = ClusterAccess::find_unchecked(request)?.follow_history(request, &history)?;
        access.check_keys(request)?;
        let relocation = Relocation {
            request,
            access: &access,
            history: &history,
            options: &options,
            callbacks,
        };
        let problems = find_nodes(&relocation, &nodes)?;
        move_nodes(&relocation, &nodes, former)?;
        problems
    };
    if options.dry_run {
        return Ok(());
    }
    options.rollout.may_interrupt = true;
    let rollout = options.rollout.clone();
    deploy::run(request, options, callbacks)?;
    check_health(
        request,
        &rollout,
        &Vec::from_iter(nodes.into_iter().zip(problems)),
    )
}

fn list_moves(nodes: &[&Node], history: &NodeHistory) -> Vec<NodeMove> {
    let moves = nodes.iter().map(|node| NodeMove {
        node: node.name.to_string(),
        former: history.list_former(&node.name).to_vec(),
        address: node.address,
    });
    moves.filter(|it| !it.former.is_empty()).collect()
}

/// Waits until the nodes are healthy, apart from the units that were failing before. It takes all
/// nodes, because a repeated run cannot tell which have moved.
fn check_health(
    request: &BuildRequest,
    options: &RolloutOptions,
    nodes: &[(&Node, Vec<NodeProblem>)],
) -> Result<(), AnyError> {
    let access = ClusterAccess::find_unchecked(request)?;
    let cx = access.rollout_context(request, options);
    let results = query_each(nodes, |(node, before)| {
        let name = node.name.as_str();
        await_health(cx, &access.find_node(name)?, before).map_err(|problems| {
            let reasons: Vec<String> = problems.iter().map(NodeProblem::with_output).collect();
            let error = format!("{name} is not healthy after the move: {}", reasons.join("\n"));
            Failure::Cluster.error(error).hint(
                "look for former addresses in the services' own files and data, and run `imgbuild \
                 deploy NAME`. To undo the move, put the former addresses into the recipe, and move again",
            )
        })
    });
    results.into_iter().collect()
}

fn check_names(nodes: &[&Node], history: &NodeHistory) -> Result<(), AnyError> {
    for node in nodes {
        if let Some(former) = history.list_names(&node.name).first()
            && let Some(why) = explain_fixed_name(node)
        {
            let error = format!("cannot rename {former} to {}: {why}", node.name);
            return Err(Failure::Recipe.error(error).hint(format!(
                "keep `name = \"{former}\"`, and set `hostname = \"{}\"` instead; see {MOVING_PAGE}",
                node.name
            )));
        }
    }
    Ok(())
}

/// Returns the members' former addresses that can be forwarded: those that the recipe no longer uses.
fn collect_former_addresses(
    recipe: &Recipe,
    history: &NodeHistory,
) -> Result<FormerAddresses, AnyError> {
    let is_used = |address: IpAddr| {
        let gateway = Some(address);
        recipe.nodes.iter().any(|node| {
            node.address == address || node.network.addressing == Addressing::Static { gateway }
        })
    };
    let mut by_age = Vec::new();
    for node in recipe.members() {
        let addresses = history.list_addresses(&node.name);
        if let Some(used) = addresses.first()
            && addresses.iter().copied().all(is_used)
        {
            let name = &node.name;
            let error =
                format!("{name} was at {used}, which the recipe now uses for another machine");
            return Err(Failure::Recipe.error(error).hint(
                "move in two steps: first to addresses that no node or gateway had, then to these",
            ));
        }
        let free = addresses.into_iter().filter(|it| !is_used(*it)).enumerate();
        by_age.extend(free.map(|(age, address)| (age, address, node.name.clone())));
    }
    // If several members had an address, the latest of them gets it.
    by_age.sort();
    let oldest_first = by_age.into_iter().rev();
    Ok(oldest_first.map(|(_, at, name)| (at, name)).collect())
}

fn move_nodes(
    cx: &Relocation<'_>,
    nodes: &[&Node],
    former: FormerAddresses,
) -> Result<(), AnyError> {
    let (request, access) = (cx.request, cx.access);
    let build_systems = |mode: &JoinMode| -> Result<Vec<NodeSystem>, AnyError> {
        let mut systems = build::node_systems(request, &access.secret, mode)?;
        systems.retain(|system| nodes.iter().any(|node| node.name == system.node));
        Ok(systems)
    };
    let members: Vec<&Node> = nodes
        .iter()
        .copied()
        .filter(|it| it.member().is_some())
        .collect();
    let has_former_addresses = !former.is_empty();
    let all_members = request.project.recipe.members();
    let staying = all_members.filter(|it| !former.values().any(|name| *name == it.name));
    let count = request.project.recipe.members().count();
    let keeps_quorum = count == 1 || staying.count() >= Quorum::of(count.max(1)).majority();
    let mut forwarding = build_systems(&JoinMode::Moves(former))?;
    forwarding.retain(|system| members.iter().any(|node| node.name == system.node));
    let mut systems = build_systems(&JoinMode::Founds)?;

    let has_changed = |system: &NodeSystem| !cx.history.list_former(&system.node).is_empty();
    let has_firewall = |system: &NodeSystem| {
        let mut guarded = members.iter().filter(|node| node.firewall.is_some());
        guarded.any(|node| node.name == system.node)
    };
    // A firewall has to admit the other members' new addresses.
    systems.retain(|system| has_changed(system) || has_former_addresses && has_firewall(system));
    systems.sort_by_key(|system| !has_changed(system));
    for system in &mut systems {
        let node = access.find_node(system.node.as_str())?;
        // An interrupted run has got further.
        if let Some(later) = forwarding.iter().find(|it| it.node == system.node)
            && runs_system(&node, later)?
        {
            *system = later.clone();
        }
    }
    cx.reboot_one_at_a_time(&systems, &|name| {
        let arrived: Vec<&Node> = members
            .iter()
            .copied()
            .filter(|it| it.name.as_str() == name)
            .collect();
        if !arrived.is_empty() && has_quorum(access) {
            // This only keeps the cluster available. The member may need the other nodes' changes.
            let _ = update_members(cx, &arrived, SEARCH_TIMEOUT);
        }
    })?;
    if members.is_empty() || cx.options.dry_run {
        return Ok(());
    }

    if !keeps_quorum && !has_quorum(access) {
        let note = "forwarding the members' former addresses until etcd lists the new ones";
        request.events.note(note);
        cx.switch_together(&forwarding)?;
    }
    update_members(cx, &members, SETTLE_TIMEOUT)
}

/// Fails before any change unless all nodes answer, at a new or a former address. Returns their problems.
fn find_nodes(cx: &Relocation<'_>, nodes: &[&Node]) -> Result<Vec<Vec<NodeProblem>>, AnyError> {
    let answers = query_each(nodes, |node| {
        let remote = cx.access.find_node(node.name.as_str())?;
        let what = format!("looking for {}", node.name);
        let probe = || retry_for(SEARCH_TIMEOUT, || remote.probe());
        with_progress(&what, &cx.request.events, probe)?;
        remote.wait_for_agent(SEARCH_TIMEOUT, &cx.request.events)?;
        Ok::<_, NodeError>(remote.problems_or_failure())
    });
    let mut problems = Vec::new();
    for (node, answer) in nodes.iter().zip(answers) {
        let (name, former) = (&node.name, cx.history.list_former(&node.name));
        match answer {
            Ok(found) => problems.push(found),
            Err(error @ NodeError::Unreachable { .. }) if former.is_empty() => {
                return Err(AnyError::from(error).hint(format!(
                    "if it had a different address or name, pass --moved-from {name}=FORMER. To go on \
                     without it, pass --ignore-unhealthy {name}"
                )));
            }
            Err(error) if error.is_transient() => {
                let (former, why) = (describe_former(name, former), error.reason());
                let error = format!(
                    "{former}, and answers neither there nor at {}: {why}",
                    node.address
                );
                return Err(Failure::Cluster.error(error).hint(format!(
                    "give this machine an address in the former network too, or rewrite the node's system \
                     with `imgbuild flash NAME {name} --keep-state`. Then run this command again; see \
                     {MOVING_PAGE}"
                )));
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(problems)
}

fn has_quorum(access: &ClusterAccess) -> bool {
    let survey = Survey::take(&access.client, &access.addresses.members);
    survey.failure_tolerance().is_some()
}

/// Gives the members of `nodes` their new peer URLs, and waits until each serves reads, which
/// proves that it has applied them.
fn update_members(
    cx: &Relocation<'_>,
    nodes: &[&Node],
    patience: Duration,
) -> Result<(), AnyError> {
    let (client, addresses) = (&cx.access.client, &cx.access.addresses.members);
    let update = || -> Result<(), AnyError> {
        let survey = &Survey::take(client, addresses);
        let leader = survey
            .leader
            .and_then(|id| survey.find_by_id(id)?.endpoint.as_ref());
        let leader = leader.ok_or_else(|| Failure::Cluster.error("there is no quorum"))?;
        let mut waiting = Vec::new();
        for node in nodes.iter().filter_map(|node| node.member()) {
            let member = MemberLookup { addresses, survey }.find_member(node.node);
            // A renamed member is recognised only once it responds.
            let Some((member, listed)) = member.and_then(|it| Some((it, it.listed.as_ref()?)))
            else {
                waiting.push(node.node.name.as_str());
                continue;
            };
            if !has_peer_urls(listed, node) {
                client.update_peer_urls(leader, listed.id, peer_urls(node).collect())?;
            }
            let is_ready = member
                .endpoint
                .as_ref()
                .is_some_and(|at| client.check_serving(at).is_ok());
            if !is_ready {
                waiting.push(node.node.name.as_str());
            }
        }
        if waiting.is_empty() {
            return Ok(());
        }
        let error = format!("{} did not rejoin", waiting.join(", "));
        Err(Failure::Cluster.error(error))
    };
    let what = "updating etcd's list of members";
    let updated = with_progress(what, &cx.request.events, || retry_for(patience, update));
    updated.map_err(|error| {
        error.while_doing(what).hint(
            "the data is unchanged. `imgbuild logs NAME NODE etcd` shows the addresses that a member dials: \
             pass each former one with --moved-from NODE=ADDRESS, and run this command again. A member that \
             has lost its data needs `imgbuild member NAME replace NODE`",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a recipe with a at 10.0.0.10 and b at 10.0.0.11, and their history, oldest first.
    fn load_cluster(image: &str, former: &[(usize, &str)]) -> (Recipe, NodeHistory) {
        let text = format!(
            "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n{image}\n[network]\n\
             subnet = \"10.0.0.0/24\"\ngateway = \"10.0.0.1\"\n[[node]]\nname = \"a\"\n\
             address = \"10.0.0.10\"\n[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\n"
        );
        let recipe = imgbuild_recipe::load(&text, "home.toml").unwrap();
        let mut history = NodeHistory::read(&recipe, tempfile::tempdir().unwrap().path());
        for (index, former) in former {
            history.add_former(&recipe.nodes[*index].name, former.parse().unwrap());
        }
        (recipe, history)
    }

    #[test]
    fn forwards_only_addresses_that_are_free() {
        let collect = |former: &[(usize, &str)]| {
            let (recipe, history) = load_cluster("", former);
            let found = collect_former_addresses(&recipe, &history).ok()?;
            Some(Vec::from_iter(found.iter().map(|(at, name)| format!("{at} {name}"))).join(", "))
        };
        assert_eq!(collect(&[(0, "10.0.0.11")]), None);
        assert_eq!(collect(&[(0, "10.0.0.1")]), None);
        let after_typo = collect(&[(0, "10.9.0.10"), (0, "10.0.0.11")]);
        assert_eq!(after_typo.unwrap(), "10.9.0.10 a");
        let shared = collect(&[(1, "10.9.0.10"), (1, "10.9.0.11"), (0, "10.9.0.10")]);
        assert_eq!(shared.unwrap(), "10.9.0.10 a, 10.9.0.11 b");
    }

    #[test]
    fn encrypted_node_may_move_but_not_be_renamed() {
        let check = |image, former| {
            let (recipe, history) = load_cluster(image, &[(0, former)]);
            check_names(&[&recipe.nodes[0]], &history).map_err(|error| error.to_string())
        };
        assert_eq!(check("", "old"), Ok(()));
        assert_eq!(check("encrypt = \"key\"", "10.9.0.10"), Ok(()));
        let error = check("encrypt = \"key\"", "old").unwrap_err();
        assert!(error.starts_with("cannot rename old to a"), "{error}");
    }
}
