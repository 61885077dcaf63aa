//! JSON output of the `store` commands.

use schemars::JsonSchema;
use serde::Serialize;

/// The space that one kind of data takes.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Usage {
    /// A kind of step, or `fetched and unnamed`, `cut-off downloads`, and last `all`.
    pub(crate) kind: String,
    /// How many.
    pub(crate) count: u64,
    /// Total size in bytes.
    pub(crate) bytes: u64,
}

/// What was removed.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Gc {
    /// How many objects.
    pub(crate) objects: usize,
    /// How many results of steps.
    pub(crate) results: usize,
    /// Bytes freed.
    pub(crate) freed: u64,
    /// Bytes kept.
    pub(crate) kept: u64,
    /// Whether this was a dry run, which removes nothing.
    pub(crate) dry_run: bool,
}

/// What was found.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Verify {
    /// How many objects were read.
    pub(crate) objects: u64,
    /// Their bytes.
    pub(crate) bytes: u64,
    /// The names of damaged objects, which were removed.
    pub(crate) corrupt: Vec<String>,
    /// Number of results removed because they refer to damaged or missing objects.
    pub(crate) results_removed: usize,
    /// Number of unknown files removed.
    pub(crate) strays_removed: usize,
}
