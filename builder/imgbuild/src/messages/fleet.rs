//! JSON output of the `fleet` commands.

use schemars::JsonSchema;
use serde::Serialize;
use std::path::PathBuf;

/// How the work is spread.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct FleetPlan {
    /// What each worker does.
    pub(crate) parts: Vec<PlannedShard>,
    /// Steps that need to run only once, for a shared cache.
    pub(crate) shared: Vec<SharedResult>,
}

/// A step with a result that several clusters may need.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct SharedResult {
    /// The step, as `etcd:build-amd64`.
    pub(crate) step: String,
    /// How many clusters need it.
    pub(crate) clusters: usize,
    /// Whether its result is in the local store.
    pub(crate) stored: bool,
    /// Duration of the last such step on this machine, in seconds.
    pub(crate) seconds: Option<f64>,
}

/// What a worker does.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct PlannedShard {
    /// Which part, as `2/16`.
    pub(crate) shard: String,
    /// How many nodes its clusters have.
    pub(crate) nodes: usize,
    /// The names of its clusters.
    pub(crate) clusters: Vec<String>,
}

/// What a worker did.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct WorkerBuild {
    /// Which part, as `2/16`.
    pub(crate) shard: String,
    /// The names of the clusters that it built.
    pub(crate) clusters: Vec<String>,
    /// The file that records this.
    pub(crate) record: PathBuf,
}

/// A fleet that is whole.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Check {
    /// How many clusters it has.
    pub(crate) clusters: usize,
    /// The checksums of all their files.
    pub(crate) sums: PathBuf,
}
