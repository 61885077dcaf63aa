//! The members that a restore changes.

use crate::cluster_access::ClusterAccess;
use crate::node::{FIRST_BOOT_TIMEOUT, NodeError, RemoteNode};
use imgbuild_base::TreePath;
use imgbuild_cluster::directories;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::resolved::MemberNode;

/// The cluster that a restore replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreTarget {
    Real,
    /// The machines of `imgbuild run`.
    Practice,
}

/// A member's node, which this process holds.
pub(super) struct LockedMember<'a> {
    pub(super) node: MemberNode<'a>,
    pub(super) agent: RemoteNode<'a>,
    pub(super) dirs: Vec<&'a TreePath>,
}

pub(super) fn lock_members<'a>(
    request: &'a BuildRequest,
    cluster: &'a ClusterAccess,
) -> Result<Vec<LockedMember<'a>>, NodeError> {
    let hold = |node: MemberNode<'a>| {
        let agent = RemoteNode::find(node.node.name.as_str(), &cluster.addresses, &cluster.keys)?;
        agent.wait_for_agent(FIRST_BOOT_TIMEOUT, &request.events)?;
        agent.lock()?;
        let dirs = directories(node.etcd).collect();
        Ok(LockedMember { node, agent, dirs })
    };
    request.project.recipe.members().map(hold).collect()
}
