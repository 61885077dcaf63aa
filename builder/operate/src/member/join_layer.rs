//! Composes the files with which a running node joins a cluster, for the system that it runs.

use crate::cluster_access::ClusterAccess;
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::config::JoinMode;
use imgbuild_cluster::{Owner, SystemIds};
use imgbuild_engine::images::member_layer::MemberLayer;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::resolved::{MemberNode, RunMode};

/// Builds nothing, so it works offline, and with edits that are not locked.
pub(crate) fn compose(
    request: &BuildRequest,
    cluster: &ClusterAccess,
    node: MemberNode<'_>,
    mode: &JoinMode,
) -> Result<MemberLayer, AnyError> {
    let etcd = find_etcd_account(cluster, node)?;
    MemberLayer::compose(request, &cluster.secret, node, SystemIds { etcd }, mode)
}

/// Returns the owner of etcd's key on the node. Older agents do not report it, so then the lock's counts.
fn find_etcd_account(cluster: &ClusterAccess, node: MemberNode<'_>) -> Result<Owner, AnyError> {
    let agent = cluster.find_node(node.node.name.as_str())?;
    let entries = agent.running_layer_entries(&agent.health()?)?;
    let key = format!("{}/{}", node.pki.layout.dir(), node.pki.files.server.key);
    let running = entries.paths.get(&key).and_then(|entry| entry.permissions);
    let pinned = &node.system.pinned_ids;
    let locked = pinned.users.get("etcd").zip(pinned.groups.get("etcd"));
    match running.map(|(_, uid, gid)| (uid, gid)).or(locked) {
        Some((uid, gid)) => Ok(Owner { uid, gid }),
        // Only a pod's manifest and the key for tokens need the numbers, and such a node has no tokens.
        None if node.etcd.run == RunMode::Service => Ok(Owner::ROOT),
        None => {
            let error = format!("{} does not report the UID of etcd", node.name);
            let hint = format!(
                "write its disk again with `imgbuild flash NAME {}`",
                node.name
            );
            Err(Failure::Cluster.error(error).hint(hint))
        }
    }
}
