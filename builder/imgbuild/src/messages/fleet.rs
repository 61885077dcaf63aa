//! JSON output of the `fleet` commands.

use schemars::JsonSchema;
use serde::Serialize;
use std::path::PathBuf;

/// The distribution of work across workers.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct FleetPlan {
    /// The shard of each worker.
    pub(crate) parts: Vec<PlannedShard>,
    /// Steps that need to run only once, for a shared cache.
    pub(crate) shared: Vec<SharedResult>,
}

/// A step with a result that several clusters may need.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct SharedResult {
    /// The step, such as `etcd:build-amd64`.
    pub(crate) step: String,
    /// Number of clusters that need it.
    pub(crate) clusters: usize,
    /// Whether its result is in the local store.
    pub(crate) stored: bool,
    /// Duration of the last step of this kind on this machine, in seconds.
    pub(crate) seconds: Option<f64>,
}

/// The work assigned to one worker.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct PlannedShard {
    /// The shard, such as `2/16`.
    pub(crate) shard: String,
    /// Total number of nodes in its clusters.
    pub(crate) nodes: usize,
    /// The names of its clusters.
    pub(crate) clusters: Vec<String>,
}

/// The result of one worker's build.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct WorkerBuild {
    /// The shard, such as `2/16`.
    pub(crate) shard: String,
    /// The names of the clusters that it built.
    pub(crate) clusters: Vec<String>,
    /// The file that records this build.
    pub(crate) record: PathBuf,
}

/// A complete fleet.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Check {
    /// Number of clusters.
    pub(crate) clusters: usize,
    /// The checksums of all their files.
    pub(crate) sums: PathBuf,
}
