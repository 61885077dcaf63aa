//! JSON output of the `cache` commands.

use schemars::JsonSchema;
use serde::Serialize;

/// What a cache holds.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CacheUsage {
    /// How many results of steps.
    pub(crate) results: usize,
    /// How many objects.
    pub(crate) objects: usize,
    /// The bytes of both.
    pub(crate) bytes: u64,
}

/// What was found.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CacheVerify {
    /// All that was read.
    #[serde(flatten)]
    pub(crate) usage: CacheUsage,
    /// Files with content that does not match their names, each with the reason.
    pub(crate) wrong: Vec<String>,
}

/// What was made again.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Audit {
    /// Number of results from caches that builds of the recipe use.
    pub(crate) taken_over: usize,
    /// The results that were rebuilt.
    pub(crate) checked: Vec<Audited>,
}

/// A result that was made again.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Audited {
    /// The step.
    pub(crate) step: String,
    /// The ID of the key that signed the result.
    pub(crate) signer: String,
    /// Differences from the local rebuild; empty if identical.
    pub(crate) differences: Vec<String>,
}

/// What was removed.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CacheGc {
    /// What was removed.
    pub(crate) removed: CacheUsage,
    /// What stays.
    pub(crate) kept: CacheUsage,
    /// Whether this was a dry run, which removes nothing.
    pub(crate) dry_run: bool,
}

/// What was forgotten.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Revoke {
    /// The key's number.
    pub(crate) key: String,
    /// Number of results discarded because this key had signed them.
    pub(crate) results: usize,
}
