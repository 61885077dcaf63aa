//! The results of `restore`.

use schemars::JsonSchema;
use serde::Serialize;
use std::path::PathBuf;

/// A restored cluster.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Restore {
    /// Its members.
    pub(crate) members: Vec<String>,
    /// Number of leases that `snapshots.restore_without` left out.
    pub(crate) dropped_leases: usize,
    /// The keys that it left out, including those of the leases.
    pub(crate) dropped_keys: Vec<String>,
    /// A snapshot of the data that was replaced. Null if it could not be saved, and with `--from-survivor`.
    pub(crate) undo: Option<PathBuf>,
}

/// The snapshots on the members' disks.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct MemberSnapshots {
    /// The oldest first.
    pub(crate) snapshots: Vec<MemberSnapshot>,
    /// The members that could not be asked.
    pub(crate) unknown: Vec<String>,
}

/// A snapshot on a member's disk.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct MemberSnapshot {
    /// The value for `--from-member`: the node and the time in UTC, as in `etcd-0/2027-01-31T040000Z`.
    pub(crate) name: String,
    /// The member that has it.
    pub(crate) node: String,
    /// In bytes.
    pub(crate) size: u64,
}

/// The former data that was removed from the members.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct FormerData {
    /// Its copies, which are snapshots.
    pub(crate) saved: Vec<PathBuf>,
    /// Number of databases that were deleted without a copy.
    pub(crate) discarded: usize,
}
