//! The known reasons why a node's etcd has not started, as `agent.d/etcd-start` reports them.

use std::collections::BTreeSet;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdStart {
    /// The members that hold up this one, which has no data.
    pub awaited: AwaitedMembers,
    /// Whether its log lacks entries that the others know it has acknowledged.
    pub is_rolled_back: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct AwaitedMembers {
    /// Off, or cut off.
    pub silent: BTreeSet<String>,
    /// They have the cluster's history, but are too few for a quorum.
    pub with_data: BTreeSet<String>,
}

impl EtcdStart {
    /// Ignores the words of newer agents.
    pub(super) fn parse_line(&mut self, words: &[&str]) {
        match *words {
            ["etcd-awaits", name, "has-data"] => {
                self.awaited.with_data.insert(name.to_owned());
            }
            ["etcd-awaits", name, _] => {
                self.awaited.silent.insert(name.to_owned());
            }
            ["etcd-rolled-back"] => self.is_rolled_back = true,
            _ => {}
        }
    }

    pub fn is_waiting(&self) -> bool {
        self.awaited != AwaitedMembers::default()
    }

    /// Whether it is known why etcd does not respond.
    pub fn is_explained(&self) -> bool {
        self.is_waiting() || self.is_rolled_back
    }
}
