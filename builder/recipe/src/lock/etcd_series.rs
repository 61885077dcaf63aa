//! Gives an exact release to the nodes whose recipe names only a series of etcd.

use super::inputs::LockInputs;
use crate::resolved::{ClusterRole, EtcdSource, Node, Recipe};
use crate::values::{EtcdRequirement, EtcdVersion};

impl Recipe {
    /// Whether any node gets `source` through a series.
    pub fn follows_series_of(&self, source: EtcdSource) -> bool {
        let mut nodes = self.nodes.iter();
        nodes.any(|node| find_followed_source(node) == Some(source))
    }

    /// Gives a different release of the same series to the nodes that get `source` through it.
    pub fn move_series(&mut self, source: EtcdSource, to: EtcdVersion) {
        for node in &mut self.nodes {
            if find_followed_source(node) == Some(source) {
                set_version(node, to);
            }
        }
    }

    /// Takes the locked release of each node's series, if the lock has one.
    pub fn follow_locked_etcd(&mut self, locked: &LockInputs) {
        for node in &mut self.nodes {
            let followed = find_followed_source(node).and_then(|source| source.version());
            let pinned = locked.find_etcd_source(node.name.as_str());
            if let Some((followed, pinned)) =
                followed.zip(pinned.and_then(|source| source.version()))
                && EtcdRequirement::series_of(followed).matches(pinned)
            {
                set_version(node, pinned);
            }
        }
    }
}

fn find_followed_source(node: &Node) -> Option<EtcdSource> {
    match &node.part {
        ClusterRole::Member(member) => member.etcd.follows_series.then_some(member.etcd.source),
        ClusterRole::Client { etcd } => etcd.follows_series.then_some(etcd.source),
        ClusterRole::None {} => None,
    }
}

fn set_version(node: &mut Node, version: EtcdVersion) {
    let source = match &mut node.part {
        ClusterRole::Member(member) => &mut member.etcd.source,
        ClusterRole::Client { etcd } => &mut etcd.source,
        ClusterRole::None {} => return,
    };
    *source = source.with_version(version);
}
