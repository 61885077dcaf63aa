//! Dependency resolution errors.

use crate::lock::SuiteName;
use crate::relation::PackageName;
use crate::version::VersionError;
use imgbuild_base::VersionPattern;

#[derive(Debug, thiserror::Error)]
pub enum ResolveError {
    #[error("{}", describe_unknown(suites, packages))]
    Unknown {
        suites: String,
        /// Each one with similar names to suggest.
        packages: Vec<(String, Vec<String>)>,
    },
    #[error(
        "no version of {package} matches {wanted}: {}",
        describe_versions(available)
    )]
    NoVersion {
        package: PackageName,
        wanted: VersionPattern,
        /// Newest first.
        available: Vec<String>,
    },
    #[error("{0} is both requested and excluded")]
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

fn describe_unknown(suites: &str, packages: &[(String, Vec<String>)]) -> String {
    let describe = |(wanted, similar): &(String, Vec<String>)| {
        let advice = suggest_names(similar);
        format!("no package named {wanted:?}, or providing it, in {suites}: {advice}")
    };
    Vec::from_iter(packages.iter().map(describe)).join("\n")
}

fn describe_versions(versions: &[String]) -> String {
    match versions {
        [] => "it is a virtual package, or not in the chosen suite".to_owned(),
        [one] => format!("the only available version is {one}"),
        all => format!("the available versions are {}", all.join(", ")),
    }
}

fn suggest_names(similar: &[String]) -> String {
    match similar {
        [] => "check the name and the architecture".to_owned(),
        [one] => format!("did you mean {one}?"),
        [most @ .., last] => format!("did you mean {} or {last}?", most.join(", ")),
    }
}
