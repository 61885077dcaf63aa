//! Errors in pinning a recipe's inputs.

use crate::lock::LockError;
use crate::realise::error::{StepError, fetch_hint};
use imgbuild_base::{
    AnyError, Classified, Epoch, ErrorClass, EtcdVersion, Failure, PackageName, PackageNameError,
    with_causes,
};
use imgbuild_debian::index::PackageIndexError;
use imgbuild_debian::lock::{LockNameError as NameError, SuiteName};
use imgbuild_debian::release::DebianReleaseError;
use imgbuild_debian::resolve::ResolveError;
use imgbuild_etcd::release;
use imgbuild_fetch::{FetchError, Location, LocationError};
use imgbuild_recipe::resolved::ArchiveComponent;
use imgbuild_store::StoreError;
use imgbuild_system::packages::PackagesError;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, thiserror::Error)]
pub enum LockingError {
    #[error("keeping a download in the store")]
    Keep(#[source] std::io::Error),
    /// The resolved inputs do not form a valid lock.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// An invalid suite or component name.
    #[error(transparent)]
    Name(#[from] NameError),
    #[error("--update {0}: no package of that name is locked")]
    NotLocked(String),
    /// A mirror URL with an invalid path.
    #[error(transparent)]
    Location(#[from] LocationError),
    #[error("no mirror has the release of {suite}:{}", format_attempts(tries))]
    NoRelease {
        suite: SuiteName,
        /// The error from each mirror, in the order tried.
        tries: Vec<(Location, InReleaseError)>,
    },
    /// The suite's release has no index for the recipe.
    #[error(transparent)]
    Release(#[from] DebianReleaseError),
    #[error("{source}")]
    FetchIndex {
        suite: SuiteName,
        source: FetchError,
    },
    /// An index does not match its release or cannot be read.
    #[error(transparent)]
    Index(#[from] PackageIndexError),
    /// The built-in package lists cannot be read.
    #[error(transparent)]
    Selection(PackagesError),
    #[error(transparent)]
    Wanted(PackageNameError),
    #[error(transparent)]
    Excluded(PackageNameError),
    #[error(transparent)]
    Resolve(#[from] ResolveError),
    #[error("there is a [[package]] section for {0}, but no image contains that package")]
    NotThere(PackageName),
    #[error(
        "not in {}: {}",
        own.iter().map(|one| one.as_str()).collect::<Vec<_>>().join(", "),
        packages.iter().map(|(name, of)| format!("{name} is in {of}")).collect::<Vec<_>>().join(", ")
    )]
    OtherComponent {
        packages: BTreeMap<String, ArchiveComponent>,
        own: Vec<ArchiveComponent>,
    },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("reading the locked packages that the mirrors no longer list")]
    KeptPackages(#[from] StepError),
    #[error("pinning the modules of etcd {version}")]
    Modules {
        version: EtcdVersion,
        source: AnyError,
    },
    #[error(transparent)]
    EtcdRelease(#[from] release::EtcdReleaseError),
    /// The newest index has a date that the snapshot archive cannot represent.
    #[error("{0} is not a valid snapshot timestamp: expected one before the year 10000")]
    Snapshot(Epoch),
}

fn format_attempts(tries: &[(Location, InReleaseError)]) -> String {
    tries
        .iter()
        .map(|(place, error)| format!("\n  {place}: {}", with_causes(error)))
        .collect()
}

impl Classified for LockingError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Lock(error) => error.class(),
            Self::Modules { source, .. } if source.class().failure == Failure::Storage => source.class(),
            Self::Modules { source, .. } => ErrorClass {
                failure: Failure::Fetch,
                ..source.class()
            },
            Self::Store(error) => error.class(),
            Self::KeptPackages(error) => error.class(),
            Self::Keep(_) => Failure::Storage.into(),
            Self::NotThere(_) => {
                Failure::Recipe.hint("add it to `image.packages`, or remove the section")
            }
            Self::OtherComponent { packages, own } => {
                let all: BTreeSet<ArchiveComponent> =
                    own.iter().chain(packages.values()).copied().collect();
                let all: Vec<String> = all.iter().map(|one| format!("\"{one}\"")).collect();
                Failure::Recipe.hint(format!(
                    "set `components = [{}]` in [image]",
                    all.join(", ")
                ))
            }
            Self::Resolve(ResolveError::NoVersion {
                package, available, ..
            }) => Failure::Recipe.hint(match available.first() {
                Some(newest) => {
                    format!("write \"{package}={newest}\", or \"{package}\" for any version")
                }
                None => format!("write \"{package}\" without a version"),
            }),
            Self::Wanted(_) | Self::Resolve(_) => Failure::Recipe.into(),
            Self::NoRelease { tries, .. } => {
                let mut kinds = tries.iter().map(|(_, error)| error.class().failure);
                let failure = if kinds.any(|kind| kind == Failure::Verify) {
                    Failure::Verify
                } else {
                    Failure::Fetch
                };
                failure.hint(if tries.iter().any(|(_, error)| error.is_offline()) {
                    "omit --offline: only mirrors have the newest versions"
                } else if failure == Failure::Verify {
                    "pass a mirror with --mirror URL, or check this machine's clock"
                } else {
                    "check the network and try again later, or pass a mirror with --mirror URL"
                })
            }
            Self::FetchIndex { source, .. } if is_server_trouble(source) => {
                Failure::Fetch.hint(fetch_hint(source))
            }
            // A mirror that is mid-update or broken serves an index that does not match its
            // release. The only remedies are to switch mirrors, wait or skip the suite.
            Self::FetchIndex { suite, source } => source.class().failure.hint(format!(
                "the mirror's files do not match its signed release: try again later, use another \
                 with --mirror URL, or skip the suite with --skip-suite {suite}"
            )),
            Self::Location(_) | Self::EtcdRelease(_) => {
                Failure::Fetch.into()
            }
            Self::Release(_) | Self::Index(_) => Failure::Verify.into(),
            Self::NotLocked(_) => Failure::Other
                .hint("use the name of a package, download, program or image, or `etcd`; --all updates everything"),
            Self::Selection(_) | Self::Name(_) | Self::Excluded(_) | Self::Snapshot(_) => {
                Failure::Other.into()
            }
        }
    }
}

/// Whether failing servers alone explain the error. Behind a firewall, the fallback mirrors are
/// always unreachable, which must not hide what is wrong with the user's own mirror.
fn is_server_trouble(error: &FetchError) -> bool {
    let is_outage = error.is_outage() && !error.is_missing_at_first_location();
    error.class().failure == Failure::Fetch && (error.is_throttled() || is_outage)
}

/// The reason that a mirror's release file was rejected.
#[derive(Debug, thiserror::Error)]
pub enum InReleaseError {
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error(transparent)]
    Release(#[from] DebianReleaseError),
}

impl InReleaseError {
    fn is_offline(&self) -> bool {
        matches!(self, Self::Fetch(error) if error.is_offline())
    }
}

impl Classified for InReleaseError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Fetch(error) => error.class().failure.hint(fetch_hint(error)),
            Self::Release(_) => Failure::Verify.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::Digest;
    use imgbuild_fetch::{Attempt, ItemError, MirrorFault};

    fn classify_index_error(faults: [&MirrorFault; 2]) -> ErrorClass {
        let tries = faults.map(|fault| Attempt {
            location: "http://mirror.example/Packages.xz".parse().unwrap(),
            times: 1,
            fault: fault.clone(),
        });
        let error = LockingError::FetchIndex {
            suite: "trixie-updates".parse().unwrap(),
            source: FetchError::Items(vec![ItemError::Failed {
                what: "the index".to_owned(),
                tries: tries.into(),
            }]),
        };
        error.class()
    }

    #[test]
    fn unreachable_fallback_does_not_hide_a_bad_index() {
        let down = MirrorFault::Connect("refused".to_owned());
        let missing = MirrorFault::Status {
            code: 404,
            reason: None,
        };
        let wrong = MirrorFault::WrongBytes {
            expected: Digest::of(b"a"),
            found: Digest::of(b"b"),
            len: 1,
        };
        for (faults, failure, advice) in [
            ([&wrong, &down], Failure::Verify, "--skip-suite"),
            ([&down, &wrong], Failure::Verify, "--skip-suite"),
            ([&missing, &down], Failure::Fetch, "--skip-suite"),
            ([&down, &missing], Failure::Fetch, "downloads are kept"),
            ([&down, &down], Failure::Fetch, "downloads are kept"),
        ] {
            let class = classify_index_error(faults);
            assert_eq!(class.failure, failure, "{faults:?}");
            assert!(class.hint.unwrap().contains(advice), "{faults:?}");
        }
    }
}
