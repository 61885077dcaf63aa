//! Queries several nodes at once.

use super::{NodeError, NodeProblem, NodeState, ProblemKind, RemoteNode, SshKeys};
use crate::api::addresses::ClusterAddresses;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::resume_unwind;

/// With this many bytes free on its boot partition, a node is not asked for its files. It hashes them
/// for that, once in each boot.
const AMPLE_BOOT_SPACE: u64 = 512 << 20;

/// Each node's state, by its name.
pub type NodeReplies = BTreeMap<String, Result<NodeState, QueryFailure>>;

/// Why a node's state is unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct QueryFailure {
    pub reason: String,
    /// Whether the cause lies with this machine, and shows nothing about the node.
    pub is_local: bool,
    /// Whether the node has a host key that this lock does not know.
    pub has_unknown_host_key: bool,
}

impl From<NodeError> for QueryFailure {
    fn from(error: NodeError) -> Self {
        Self {
            reason: error.reason(),
            is_local: error.is_local(),
            has_unknown_host_key: error.is_unknown_host_key(),
        }
    }
}

/// Returns the answers in the order of `nodes`.
pub(crate) fn query_each<'a, N: Sync, T: Send>(
    nodes: &'a [N],
    ask: impl Fn(&'a N) -> T + Sync,
) -> Vec<T> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = nodes.iter().map(|it| scope.spawn(|| ask(it))).collect();
        let answers = threads.into_iter().map(|thread| thread.join());
        answers
            .map(|answer| answer.unwrap_or_else(|panic| resume_unwind(panic)))
            .collect()
    })
}

/// Returns each node's state with its problems and its data in RAM, or the reason why it does not respond.
pub fn query_health(
    addresses: &ClusterAddresses,
    keys: &SshKeys,
    disposable: &[String],
) -> NodeReplies {
    let health = |name: &str| -> Result<NodeState, NodeError> {
        let node = RemoteNode::find(name, addresses, keys)?;
        let mut state = node.health()?;
        state.problems = node.problems_or_failure();
        state.etcd_start.read_problems(&state.problems);
        let mut failures = Vec::new();
        match node.search_ram(disposable) {
            Ok(found) => (state.data_in_ram, state.update_held_by) = found,
            Err(error) => failures.push(("look for data in RAM", error)),
        }
        if state.free < AMPLE_BOOT_SPACE {
            match node.state() {
                Ok(listed) => state.space.kernel_shortage = listed.find_kernel_shortage(),
                Err(error) => failures.push(("list the boot partition", error)),
            }
        }
        for (action, error) in failures {
            state.problems.push(describe_failure(action, &error));
        }
        Ok(state)
    };
    let names: Vec<String> = addresses.node_names().map(str::to_owned).collect();
    let answers = query_each(&names, |name| health(name).map_err(QueryFailure::from));
    let mut replies = names.into_iter().zip(answers).collect();
    add_credentials(&mut replies, addresses, keys);
    replies
}

pub(crate) fn describe_failure(action: &str, error: &NodeError) -> NodeProblem {
    let why = format!("cannot {action}: {}", error.reason());
    NodeProblem::new(ProblemKind::Unchecked, why)
}

/// Asks the nodes for their credentials if one may have an older disk: it has never had a deploy, or it remembers
/// different revocations than the others.
fn add_credentials(replies: &mut NodeReplies, addresses: &ClusterAddresses, keys: &SshKeys) {
    let mut states: Vec<_> = replies
        .iter_mut()
        .filter_map(|(name, reply)| Some((name, reply.as_mut().ok()?)))
        .collect();
    let memories = states
        .iter()
        .map(|(_, state)| BTreeSet::from_iter(state.list_revoked()));
    let are_all_deployed = states.iter().all(|(_, state)| state.running > 0);
    if are_all_deployed && BTreeSet::from_iter(memories).len() < 2 {
        return;
    }
    let answers = query_each(&states, |(name, state)| {
        RemoteNode::find(name, addresses, keys)?.list_credentials(state)
    });
    for ((_, state), answer) in states.iter_mut().zip(answers) {
        match answer {
            Ok(credentials) => state.credentials = credentials,
            Err(error) => state
                .problems
                .push(describe_failure("list its credentials", &error)),
        }
    }
}
