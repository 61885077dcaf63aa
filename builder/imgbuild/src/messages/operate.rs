//! JSON output of the commands that operate on running clusters.

use super::deploy::Copies;
use imgbuild_operate::diagnosis;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The status of a cluster.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct Status {
    /// True if nothing is urgent; otherwise the exit code is 9.
    pub(crate) well: bool,
    /// The last line of the text. It begins with `healthy`, or else names the next step. If that is a
    /// command, it is complete, and in backticks.
    pub(crate) verdict: String,
    /// Number of additional members that can fail without losing quorum; null if quorum is already
    /// lost, or without etcd.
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
    /// The checks that were not made, apart from those of nodes that do not respond at all.
    pub(crate) unchecked: Vec<Unchecked>,
    /// Files that other machines have copies of. The copies must be updated when certificates
    /// change.
    pub(crate) copies: Vec<Copies>,
    /// Expiry time of copies made before the last certificate renewal, in seconds since 1970; null
    /// if there are none.
    pub(crate) copies_until: Option<u64>,
    /// Whether those copies need no attention for more than a year.
    #[serde(skip)]
    pub(crate) copies_last_long: bool,
    /// When the oldest running packages were locked, in seconds since 1970. If no node reports it, the
    /// time of the recipe's lock; null without one.
    pub(crate) packages_locked: Option<u64>,
}

/// A check that was not made.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct Unchecked {
    /// `data`, `writes`, `key-count`, `clock`, `system`, `etcd-space`, `lock` or `updates`.
    pub(crate) check: &'static str,
    /// The nodes that it concerns; empty for the whole cluster.
    pub(crate) nodes: Vec<String>,
    /// True if the cause is on a node. It is then in `to_do` too, and the exit code is 9.
    pub(crate) urgent: bool,
    /// The check and the reason, in words.
    pub(crate) finding: String,
    /// The way to make the check.
    pub(crate) remedy: String,
}

impl From<&diagnosis::Unchecked> for Unchecked {
    fn from(unchecked: &diagnosis::Unchecked) -> Self {
        Self {
            check: unchecked.subject.as_str(),
            nodes: unchecked.nodes.clone(),
            urgent: unchecked.is_fault,
            finding: unchecked.to_string(),
            remedy: unchecked.remedy.clone(),
        }
    }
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
    /// `leader`, `follower`, `learner`, `without a leader`, `not in this cluster`, or the reason that it does not respond.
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

/// A member's reply.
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
    /// Number of seconds that its clock is ahead of this machine's.
    pub(crate) clock_ahead: Option<i64>,
}

/// The status of a node.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct NodeState {
    /// Its name.
    pub(crate) node: String,
    /// The running generation; 0 is the one in the image.
    pub(crate) generation: u32,
    /// A short digest of the shared layers, which is equal on nodes that have the same ones.
    pub(crate) shared_layers: Option<String>,
    /// Whether those are the layers that the checkout builds; null if the store does not have these.
    pub(crate) layers_of_checkout: Option<bool>,
    /// Whether the running generation is still on trial.
    pub(crate) on_trial: bool,
    /// Whether the running generation has booted and was confirmed after that; null if the node is too
    /// old to report it.
    pub(crate) booted: Option<bool>,
    /// The generation that boots instead if the running one's first boot fails.
    pub(crate) fallback: Option<u32>,
    /// Whether its trial is a first boot that waits for other nodes, and has no time limit.
    pub(crate) waits_for_peers: bool,
    /// The generation that the next boot runs.
    pub(crate) next_generation: u32,
    /// Generations that failed their trial or their first boot.
    pub(crate) given_up: Vec<u32>,
    /// The kernel's version.
    pub(crate) kernel: String,
    /// When its packages were locked, in seconds since 1970; null if the node is too old to report it.
    pub(crate) packages_locked: Option<u64>,
    /// When its first certificate expires, in seconds since 1970; null if the node is too old to report
    /// it.
    pub(crate) certificates_until: Option<u64>,
    /// The keys that verified its boot: `own`, `debian` or `off`; null if the node is too old to
    /// report it.
    pub(crate) secure_boot: Option<&'static str>,
    /// The method that unlocks /var on the next boot: `tpm2` or `key`; `no` if it is not encrypted.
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
    /// Its data disks.
    pub(crate) data_disks: Vec<super::disks::DataDisk>,
    /// Its last automatic snapshot; null if it takes none, or is too old to report it.
    pub(crate) local_snapshot: Option<LastSnapshot>,
    /// The last one that `snapshots.url` has confirmed; null if it uploads none, or is too old to
    /// report it.
    pub(crate) off_site_snapshot: Option<LastSnapshot>,
    /// Units that have failed.
    pub(crate) failed: Vec<String>,
    /// Everything that is wrong with the node.
    pub(crate) problems: Vec<NodeProblem>,
    /// The files that a reboot would lose, the largest first.
    pub(crate) data_in_ram: Vec<DataInRam>,
}

/// A directory or file that was written to a node's root, which is in RAM.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct DataInRam {
    /// Absolute.
    pub(crate) path: String,
    /// The memory that it takes, in bytes.
    pub(crate) size: u64,
}

impl From<&imgbuild_operate::node::DataInRam> for DataInRam {
    fn from(data: &imgbuild_operate::node::DataInRam) -> Self {
        Self {
            path: data.path.clone(),
            size: data.size.get(),
        }
    }
}

/// A problem of a node.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct NodeProblem {
    /// `failed` or `restarting` for a unit, `check`, `unchecked` if the checks could not run,
    /// `users` for etcd's users, `unfinished` for a rollout, or `system`.
    pub(crate) kind: &'static str,
    /// The unit, the check's command, or a description.
    pub(crate) subject: String,
    /// The last lines of the unit's journal, or of the command's output.
    pub(crate) output: Vec<String>,
}

/// A member's last good snapshot.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct LastSnapshot {
    /// In seconds; null if there is none yet.
    pub(crate) age: Option<u64>,
    /// Whether the member has failed to make a new one for two periods.
    pub(crate) overdue: bool,
}

/// An alarm that has stopped the cluster.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct Alarm {
    /// The member; `unknown` if etcd does not report it.
    pub(crate) node: String,
    /// `NOSPACE` or `CORRUPT`.
    pub(crate) kind: &'static str,
}

/// A problem and its fix.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct ToDo {
    /// Whether something is broken, or will break within days.
    pub(crate) urgent: bool,
    /// The problem.
    pub(crate) finding: String,
    /// The suggested fix.
    pub(crate) remedy: String,
}

/// A snapshot that was written and checked.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Snapshot {
    /// The file.
    pub(crate) path: PathBuf,
    /// The node whose database was saved.
    pub(crate) node: String,
    /// The snapshot contains at least this revision; null if there was no quorum.
    pub(crate) revision: Option<u64>,
    /// The file's size in bytes.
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
    /// The member's node name.
    pub(crate) node: String,
    /// Its size before defragmentation, in bytes.
    pub(crate) before: u64,
    /// Its size after defragmentation, in bytes.
    pub(crate) after: u64,
}

/// Automatic updates.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Updates {
    /// The reason that updates are paused; null if they are not.
    pub(crate) held: Option<String>,
    /// The holder of the maintenance lock: the node that is restarting, or another process; null if
    /// the lock is free.
    pub(crate) turn: Option<String>,
    /// Releases that were rolled back, each with the node that rolled it back.
    pub(crate) bad: BTreeMap<String, String>,
    /// The last action of each node.
    pub(crate) nodes: Vec<NodeUpdate>,
}

/// A node's most recent update action.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct NodeUpdate {
    /// The node.
    pub(crate) node: String,
    /// The time of the action, in seconds since 1970.
    pub(crate) since: u64,
    /// The node's message.
    pub(crate) what: String,
}
