//! The known reasons why a node's etcd has not started, as `agent.d/etcd-start` reports them.

use super::problem::NodeProblem;
use std::collections::BTreeSet;

/// The message of `overlays/etcd/founding` in 0.6.0.
const REJECTION: &str =
    "the cluster already exists without this node: run 'imgbuild member NAME add'";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdStart {
    /// The members that hold up this one, which has no data.
    pub awaited: AwaitedMembers,
    /// Never set while it waits.
    pub failure: Option<StartFailure>,
}

/// A reason for which etcd fails at every start, until it gets the data again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartFailure {
    /// It has no data, and a working majority does not expect it.
    NewDisk,
    /// Its log lacks entries that the others know it has acknowledged.
    RolledBack,
    DamagedDatabase,
    DamagedLog,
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
            ["etcd-rolled-back"] => self.failure = Some(StartFailure::RolledBack),
            ["etcd-new-disk"] => self.failure = Some(StartFailure::NewDisk),
            ["etcd-damaged-database"] => self.failure = Some(StartFailure::DamagedDatabase),
            ["etcd-damaged-log"] => self.failure = Some(StartFailure::DamagedLog),
            _ => {}
        }
    }

    /// Agents before protocol 11 do not report a new disk, but pass on the message of `founding`.
    pub(crate) fn read_problems(&mut self, problems: &[NodeProblem]) {
        let of_etcd = problems.iter().filter(|problem| problem.is_of_etcd_unit());
        let mut lines = of_etcd.flat_map(|problem| &problem.output);
        if !self.is_explained() && lines.any(|line| line.starts_with(REJECTION)) {
            self.failure = Some(StartFailure::NewDisk);
        }
    }

    pub fn is_waiting(&self) -> bool {
        self.awaited != AwaitedMembers::default()
    }

    /// Whether it is known why etcd does not respond.
    pub fn is_explained(&self) -> bool {
        self.is_waiting() || self.failure.is_some()
    }

    /// Whether the reason is one that refused certificates cannot cause.
    pub(crate) fn rules_out_certificates(&self) -> bool {
        self.failure.is_some() || !self.awaited.with_data.is_empty()
    }
}
