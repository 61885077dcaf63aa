//! What a node has to do with etcd.

use super::etcd::{Advertised, Etcd, EtcdSource, Tuning};
use imgbuild_base::TreePath;
use serde::Serialize;

/// A node's part in its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum ClusterRole {
    Member(Box<MemberSettings>),
    /// It uses the cluster.
    Client {
        etcd: Programs,
    },
    /// There is no etcd in its cluster.
    None {},
}

/// What only members have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MemberSettings {
    /// etcd's version and settings.
    pub etcd: Etcd,
    pub tuning: Tuning,
    /// The URLs etcd tells others to use, where they are not its address.
    pub advertised: Advertised,
}

/// etcd's programs on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Programs {
    pub source: EtcdSource,
    /// The directory of etcd, etcdctl and etcdutl.
    pub bin_dir: TreePath,
}
