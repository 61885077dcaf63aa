//! JSON output of the commands that operate on running clusters.

use super::deploy::Copies;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// How a cluster is.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct Status {
    /// True if nothing is urgent; otherwise the exit code is 9.
    pub(crate) well: bool,
    /// How many more members may fail before the quorum is lost; null if it is lost, and without etcd.
    pub(crate) may_fail: Option<usize>,
    /// The leader; null when there is none.
    pub(crate) leader: Option<String>,
    /// The members, in the order of the recipe.
    pub(crate) members: Vec<Member>,
    /// The nodes that are not members, in the order of the recipe.
    pub(crate) others: Vec<OtherNode>,
    /// The nodes that can be queried over ssh (`access.deploy`), by name.
    pub(crate) nodes: Vec<NodeState>,
    /// Active alarms.
    pub(crate) alarms: Vec<Alarm>,
    /// Problems, most urgent first.
    pub(crate) to_do: Vec<ToDo>,
    /// Files of which machines elsewhere have copies, and need new ones when certificates change.
    pub(crate) copies: Vec<Copies>,
    /// When the copies expire that were made before certificates were last renewed, in seconds since 1970;
    /// null when there are none.
    pub(crate) copies_until: Option<u64>,
}

/// A member.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct Member {
    /// The node's name.
    pub(crate) node: String,
    /// The member ID in hexadecimal, as etcdctl prints it; null if unknown.
    pub(crate) id: Option<String>,
    /// The URL that was queried; null if its address is unknown.
    pub(crate) endpoint: Option<String>,
    /// `leader`, `follower`, `learner`, `without a leader`, or why it does not answer.
    pub(crate) state: String,
    /// Its reply; null if it did not reply.
    pub(crate) answer: Option<Answer>,
}

/// A node that is not a member.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct OtherNode {
    /// Its name.
    pub(crate) node: String,
    /// `running`, `not queried`, the units that have failed, or why it does not respond.
    pub(crate) state: String,
}

/// What a member answered.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct Answer {
    /// etcd's version.
    pub(crate) version: String,
    /// The storage version; null before etcd 3.6.
    pub(crate) storage_version: Option<String>,
    /// The raft term.
    pub(crate) term: u64,
    /// The index of its last raft log entry.
    pub(crate) index: u64,
    /// Size of the database in bytes.
    pub(crate) size: u64,
    /// Used part of the database, in bytes.
    pub(crate) in_use: u64,
    /// Quota of the database in bytes; null before etcd 3.6.
    pub(crate) quota: Option<u64>,
    /// When its server certificate expires, in seconds since 1970.
    pub(crate) certificate_until: Option<u64>,
    /// By how many seconds its clock is ahead of this machine's.
    pub(crate) clock_ahead: Option<i64>,
}

/// How a node is.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct NodeState {
    /// Its name.
    pub(crate) node: String,
    /// The running generation; 0 is the one in the image.
    pub(crate) generation: u32,
    /// Whether the running generation is still on trial.
    pub(crate) on_trial: bool,
    /// Generations that failed their trial.
    pub(crate) given_up: Vec<u32>,
    /// The kernel's version.
    pub(crate) kernel: String,
    /// Whose keys have verified its start: `own`, `debian` or `off`; null if the node is too old to report it.
    pub(crate) secure_boot: Option<&'static str>,
    /// What opens /var at the next start: `tpm2` or `key`; `no` if it is not encrypted.
    pub(crate) encrypt: &'static str,
    /// Uptime in seconds.
    pub(crate) uptime: u64,
    /// Memory in bytes.
    pub(crate) memory: u64,
    /// Available memory in bytes.
    pub(crate) memory_available: u64,
    /// Size of /var in bytes.
    pub(crate) disk: u64,
    /// Free space in /var, in bytes.
    pub(crate) disk_free: u64,
    /// Bytes written to /var over its lifetime.
    pub(crate) written: u64,
    /// Units that have failed.
    pub(crate) failed: Vec<String>,
}

/// What a cluster has stopped for.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct Alarm {
    /// The member; `unknown` if etcd does not report it.
    pub(crate) node: String,
    /// `NOSPACE` or `CORRUPT`.
    pub(crate) kind: &'static str,
}

/// One thing that is not as it should be.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct ToDo {
    /// Whether something is broken, or will break within days.
    pub(crate) urgent: bool,
    /// The problem.
    pub(crate) finding: String,
    /// How to fix it.
    pub(crate) remedy: String,
}

/// A snapshot that was written and checked.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Snapshot {
    /// The file.
    pub(crate) path: PathBuf,
    /// The node whose database was saved.
    pub(crate) node: String,
    /// The revision that the snapshot contains at least; null if there was no quorum.
    pub(crate) revision: Option<u64>,
    /// The file's length in bytes.
    pub(crate) size: u64,
    /// SHA-256 of the database; it is also stored at the end of the file.
    pub(crate) sha256: String,
}

/// Defragmented databases.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Defrag {
    /// The members, in the order in which they were defragmented.
    pub(crate) members: Vec<DefragmentedMember>,
    /// Alarms that were cleared.
    pub(crate) disarmed: Vec<Alarm>,
}

/// A member's database.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct DefragmentedMember {
    /// Whose.
    pub(crate) node: String,
    /// Its size before, in bytes.
    pub(crate) before: u64,
    /// Its size now, in bytes.
    pub(crate) after: u64,
}

/// Automatic updates.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Updates {
    /// Why updates are paused; null if they are not.
    pub(crate) held: Option<String>,
    /// The holder of the maintenance lock: the node that is restarting, or another process; null if
    /// the lock is free.
    pub(crate) turn: Option<String>,
    /// Releases that were rolled back, each with the node that did so.
    pub(crate) bad: BTreeMap<String, String>,
    /// The last action of each node.
    pub(crate) nodes: Vec<NodeUpdate>,
}

/// What a node did last about updates.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct NodeUpdate {
    /// The node.
    pub(crate) node: String,
    /// When that was, in seconds since 1970.
    pub(crate) since: u64,
    /// The node's message.
    pub(crate) what: String,
}
