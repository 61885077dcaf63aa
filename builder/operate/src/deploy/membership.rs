//! Refuses a system that would add a node to the cluster or remove it, which needs a membership change.

use super::facts::NodeFacts;
use crate::node::NodeError;
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::config;
use imgbuild_cluster::pod::MANIFEST_PATH;
use imgbuild_engine::images::node_disk::NodeSystem;

/// The outer error is that of reading the node.
pub(super) fn check(
    old: NodeFacts<'_>,
    system: &NodeSystem,
) -> Result<Result<(), AnyError>, NodeError> {
    let name = &system.node;
    let runs_etcd = |path: &str| [config::UNIT, MANIFEST_PATH].contains(&path);
    let will_run = system.own.iter().any(|(path, _)| runs_etcd(path.as_str()));
    let is_settled = will_run == old.is_listed.unwrap_or(true);
    let running = old.state.generations.get(&old.state.running);
    let Some(running) = running.filter(|_| !is_settled) else {
        return Ok(Ok(()));
    };
    let layer = (old.read_layer)(running)?;
    if layer.paths.keys().any(|path| runs_etcd(path)) == will_run {
        return Ok(Ok(()));
    }
    let (error, hint) = match old.is_listed {
        Some(false) => (
            format!("{name} is not a member of the cluster yet"),
            format!("reflash its disk, boot it, then run `imgbuild member NAME add {name}`"),
        ),
        Some(true) => (
            format!("{name} is a member of the cluster, but this deploy would remove its etcd"),
            format!("first run `imgbuild member NAME remove {name}`"),
        ),
        None => (
            format!("{name} runs etcd, but this deploy would remove it"),
            "if its data is no longer needed, reflash the node's disk".to_owned(),
        ),
    };
    Ok(Err(Failure::Cluster.error(error).hint(hint)))
}
