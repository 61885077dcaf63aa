//! The members that a restore changes.

use crate::api::addresses::LocalCluster;
use crate::cluster_access::ClusterAccess;
use crate::node::{EtcdPaths, FIRST_BOOT_TIMEOUT, NodeError, RemoteNode};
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

impl RestoreTarget {
    /// Returns the cluster that commands act on at this moment.
    pub fn find(request: &BuildRequest) -> Self {
        LocalCluster::find(&request.out).map_or(Self::Real, |_| Self::Practice)
    }

    /// Unlike [`Self::find`], this holds even if `imgbuild run` has started since `cluster` was found.
    pub(super) fn of(request: &BuildRequest, cluster: &ClusterAccess) -> Self {
        let local = LocalCluster::find(&request.out);
        let local = local.filter(|addresses| *addresses == cluster.addresses);
        local.map_or(Self::Real, |_| Self::Practice)
    }

    /// Both save their data in the same directory.
    pub(super) const fn file_prefix(self) -> &'static str {
        match self {
            Self::Real => "",
            Self::Practice => "practice-",
        }
    }
}

/// A member's node, which this process holds.
pub(super) struct LockedMember<'a> {
    pub(super) node: MemberNode<'a>,
    pub(super) agent: RemoteNode<'a>,
    pub(super) dirs: Vec<&'a TreePath>,
}

impl<'a> LockedMember<'a> {
    /// `agent` must be locked.
    pub(super) fn new(node: MemberNode<'a>, agent: RemoteNode<'a>) -> Self {
        let dirs = directories(node.etcd).collect();
        Self { node, agent, dirs }
    }

    pub(super) fn paths(&self) -> EtcdPaths<'a> {
        EtcdPaths::of(self.node.etcd)
    }
}

pub(super) fn lock_members<'a>(
    request: &'a BuildRequest,
    cluster: &'a ClusterAccess,
) -> Result<Vec<LockedMember<'a>>, NodeError> {
    let hold = |node: MemberNode<'a>| {
        let agent = RemoteNode::find(node.node.name.as_str(), &cluster.addresses, &cluster.keys)?;
        agent.wait_for_agent(FIRST_BOOT_TIMEOUT, &request.events)?;
        agent.lock()?;
        Ok(LockedMember::new(node, agent))
    };
    request.project.recipe.members().map(hold).collect()
}
