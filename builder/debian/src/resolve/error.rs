//! Dependency resolution errors.

use crate::lock::SuiteName;
use crate::relation::PackageName;
use crate::version::VersionError;

#[derive(Debug, thiserror::Error)]
pub enum ResolveError {
    #[error(
        "no package named {wanted:?}, or providing it, in {suites}: {}",
        guess(similar)
    )]
    Unknown {
        wanted: String,
        suites: String,
        /// Similar package names to suggest.
        similar: Vec<String>,
    },
    #[error("{0} is both wanted and excluded")]
    Excluded(PackageName),
    #[error("{0}")]
    Conflict(String),
    #[error("in the index of {suite}: package {package}: {source}")]
    Version {
        suite: SuiteName,
        package: String,
        source: VersionError,
    },
    /// A selected package has a field that cannot be stored in a lock.
    #[error("in the index of {suite}: package {package} cannot be used: {why}")]
    Record {
        suite: SuiteName,
        package: String,
        why: String,
    },
}

fn guess(similar: &[String]) -> String {
    match similar {
        [] => "check the name and the architecture".to_owned(),
        [one] => format!("did you mean {one}?"),
        [most @ .., last] => format!("did you mean {} or {last}?", most.join(", ")),
    }
}
