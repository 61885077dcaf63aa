//! The checks of `imgbuild status` that could not be made, and their causes.

use crate::advice::ExpectedCluster;
use crate::diagnosis::{CheckSubject, Diagnosis, Unchecked};
use crate::node::{NodeError, ProblemKind};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;

/// Returns the checks that were not made. Nodes that have the same reason share an entry.
pub(crate) fn list_unchecked(
    diagnosis: &Diagnosis,
    recipe: &Recipe,
    expected: ExpectedCluster<'_>,
) -> Vec<Unchecked> {
    let nodes = recipe
        .nodes
        .iter()
        .filter_map(|node| find_unchecked_system(node, diagnosis, expected));
    let all = diagnosis.list_unchecked().cloned();
    let mut merged: Vec<Unchecked> = Vec::new();
    for one in all.chain(list_unchecked_clocks(diagnosis)).chain(nodes) {
        let key = (one.subject, &one.reason, &one.remedy, one.is_fault);
        match merged
            .iter()
            .position(|it| (it.subject, &it.reason, &it.remedy, it.is_fault) == key)
        {
            Some(index) => merged[index].nodes.extend(one.nodes),
            None => merged.push(one),
        }
    }
    merged
}

fn list_unchecked_clocks(diagnosis: &Diagnosis) -> impl Iterator<Item = Unchecked> {
    let members = diagnosis.survey.members.iter();
    let unknown = members.filter(|it| it.answer.as_ref().is_ok_and(|it| it.clock_ahead.is_none()));
    unknown.map(|member| {
        let reason = "etcd did not answer a request for /version";
        let remedy = "check that this machine can reach etcd's port for HTTP";
        Unchecked::new(CheckSubject::Clock, reason, remedy).for_node(&member.name)
    })
}

fn find_unchecked_system(
    node: &Node,
    diagnosis: &Diagnosis,
    expected: ExpectedCluster<'_>,
) -> Option<Unchecked> {
    let name = node.name.as_str();
    if diagnosis.survey.list_foreign().contains(&name) {
        return None;
    }
    let system = |reason: &str, remedy: &str| Unchecked::new(CheckSubject::System, reason, remedy);
    let unchecked = match expected.nodes.get(name) {
        Some(Ok(state)) if state.space.is_unmeasured => {
            let remedy = format!("check the disk of {name}, and its log: `imgbuild logs NAME {name}`");
            Unchecked::new(CheckSubject::EtcdSpace, "it cannot measure etcd's files", remedy).into_fault()
        }
        Some(Ok(state)) => {
            let problem = state.problems.iter().find(|it| it.kind == ProblemKind::Unchecked)?;
            let remedy = format!("check the node's log: `imgbuild logs NAME {name}`");
            system(&problem.subject, &remedy).into_fault()
        }
        // With a lock from before a new CA, etcd does not respond either.
        Some(Err(reason)) if reason.has_unknown_host_key => system(
            "its host key is not one of this lock",
            NodeError::UNKNOWN_HOST_KEY_HINT,
        )
        .into_fault(),
        // Other advice reports a node that does not respond at all.
        Some(Err(_)) if diagnosis.survey.responding().all(|(it, _)| it.name != name) => return None,
        Some(Err(reason)) if reason.is_local => system(
            &reason.to_string(),
            "install OpenSSH's client, and run imgbuild as a user that /etc/passwd lists",
        ),
        Some(Err(reason)) => system(
            &format!("etcd responds, but the request over ssh has failed: {reason}"),
            "check the node's console, and `firewall.ssh`: deploys and restores need ssh too. To check \
             only etcd, pass --admin DIR",
        )
        .into_fault(),
        None if node.access.deploy => system(
            "that needs the cluster's secret and the node's address",
            "run `imgbuild status NAME` without --admin and --endpoints",
        ),
        None => system(
            "the recipe does not set `access.deploy`",
            "see the node's screen, or \"What the commands need\" in docs/running-clusters.md",
        ),
    };
    Some(unchecked.for_node(name))
}
