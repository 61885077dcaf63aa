//! A node's role in the etcd cluster.

use super::etcd::{AdvertisedUrls, Etcd, EtcdSource, Tuning};
use imgbuild_base::TreePath;
use serde::Serialize;

/// A node's role in its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum ClusterRole {
    Member(Box<MemberSettings>),
    /// The node uses the cluster without being a member.
    Client {
        etcd: NodeBinaries,
    },
    /// The cluster has no etcd.
    None {},
}

/// Settings that apply only to members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MemberSettings {
    /// etcd's version and settings.
    pub etcd: Etcd,
    pub tuning: Tuning,
    /// Advertised URLs, if they differ from the node's address.
    pub advertised: AdvertisedUrls,
}

/// The etcd binaries on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeBinaries {
    pub source: EtcdSource,
    /// Whether the recipe names only the series, so that the lock decides the release.
    #[serde(skip)]
    pub follows_series: bool,
    /// The directory of etcd, etcdctl and etcdutl.
    pub bin_dir: TreePath,
}
