//! JSON output of `lock`.

use imgbuild_engine::lock::diff;
use imgbuild_engine::locking::create::{LockOutcome, LockReport};
use schemars::JsonSchema;
use serde::Serialize;
use std::path::PathBuf;

/// The result of locking a recipe, or a preview of it.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct Lock {
    /// The lock file.
    pub(crate) path: PathBuf,
    /// The outcome for the lock file.
    pub(crate) outcome: Outcome,
    /// Number of pinned Debian packages.
    pub(crate) packages: usize,
    /// Inputs that were added, removed or changed, by name.
    pub(crate) changes: Vec<Change>,
    /// With `--from`: the inputs that the other lock lacks, or has in a different version (`old`).
    pub(crate) untested: Vec<Change>,
}

/// The outcome for a lock file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Outcome {
    /// It was written.
    Written,
    /// It was up to date.
    UpToDate,
    /// It would change, but was not written (`--dry-run`).
    LeftAsItIs,
}

/// An input that was added, removed or changed.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct Change {
    /// The input.
    pub(crate) what: String,
    /// The value in the old lock; null if it was added.
    pub(crate) old: Option<String>,
    /// The value in the new lock; null if it was removed.
    pub(crate) new: Option<String>,
}

impl From<&LockReport> for Lock {
    fn from(report: &LockReport) -> Self {
        let convert = |changes: &[diff::LockChange]| {
            let convert = |diff::LockChange { what, old, new }| Change { what, old, new };
            changes.iter().cloned().map(convert).collect()
        };
        Self {
            path: report.path.clone(),
            outcome: match report.outcome {
                LockOutcome::Written => Outcome::Written,
                LockOutcome::UpToDate => Outcome::UpToDate,
                LockOutcome::LeftAsItIs => Outcome::LeftAsItIs,
            },
            packages: report.packages,
            changes: convert(&report.changes),
            untested: convert(&report.untested),
        }
    }
}
