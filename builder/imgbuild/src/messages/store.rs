//! JSON output of the `store` commands.

use schemars::JsonSchema;
use serde::Serialize;

/// Disk usage of one kind of data.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Usage {
    /// A kind of step, `fetched and unnamed`, `cut-off downloads`, `compiled Go packages`, or, in the
    /// last entry, `all`.
    pub(crate) kind: String,
    /// Number of items.
    pub(crate) count: u64,
    /// Total size in bytes.
    pub(crate) bytes: u64,
}

/// The result of garbage-collecting the store.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Gc {
    /// Number of objects removed.
    pub(crate) objects: usize,
    /// Number of step results removed.
    pub(crate) results: usize,
    /// Bytes freed.
    pub(crate) freed: u64,
    /// Bytes kept.
    pub(crate) kept: u64,
    /// Whether this was a dry run, which removes nothing.
    pub(crate) dry_run: bool,
}

/// The result of verifying the store.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Verify {
    /// Number of objects read.
    pub(crate) objects: u64,
    /// Their total size in bytes.
    pub(crate) bytes: u64,
    /// The names of damaged objects, which were removed.
    pub(crate) corrupt: Vec<String>,
    /// Number of results removed because they refer to damaged or missing objects.
    pub(crate) results_removed: usize,
    /// Number of unknown files removed.
    pub(crate) strays_removed: usize,
}
