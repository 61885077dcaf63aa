//! JSON output of the `cache` commands.

use schemars::JsonSchema;
use serde::Serialize;

/// The size of a cache's contents.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CacheUsage {
    /// Number of step results.
    pub(crate) results: usize,
    /// Number of objects.
    pub(crate) objects: usize,
    /// Total size of results and objects, in bytes.
    pub(crate) bytes: u64,
}

/// The result of verifying a cache.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CacheVerify {
    /// Totals of the data that was read.
    #[serde(flatten)]
    pub(crate) usage: CacheUsage,
    /// Files whose content does not match their name, each with the reason.
    pub(crate) wrong: Vec<String>,
}

/// The result of a cache audit.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Audit {
    /// Number of results from caches that the recipe's builds use.
    pub(crate) taken_over: usize,
    /// The results that were rebuilt.
    pub(crate) checked: Vec<Audited>,
}

/// A result that was rebuilt.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Audited {
    /// The step.
    pub(crate) step: String,
    /// The ID of the key that signed the result.
    pub(crate) signer: String,
    /// Differences from the local rebuild; empty if identical.
    pub(crate) differences: Vec<String>,
}

/// The result of garbage-collecting a cache.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CacheGc {
    /// Totals of the removed data.
    pub(crate) removed: CacheUsage,
    /// Totals of the remaining data.
    pub(crate) kept: CacheUsage,
    /// Whether this was a dry run, which removes nothing.
    pub(crate) dry_run: bool,
}

/// The result of revoking a key.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Revoke {
    /// The key ID.
    pub(crate) key: String,
    /// Number of results discarded because this key had signed them.
    pub(crate) results: usize,
}
