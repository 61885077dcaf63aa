//! Errors from verifying a release.

use crate::release::{ReleaseError, SUMS};
use imgbuild_attest::sign::{KeyId, SignatureError};
use imgbuild_attest::{ReleasePath, SumsError};
use imgbuild_base::{AnyError, ByteSize, Classified, ErrorClass, Failure, quoted, with_causes};
use imgbuild_engine::project::ProjectError;
use imgbuild_fetch::{FetchError, LocationError};
use std::io;
use std::path::PathBuf;

/// The reason a release failed verification or could not be verified.
#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    #[error("{place} failed verification:\n  {}", problems.join("\n  "))]
    Problems {
        place: String,
        /// One message per problem.
        problems: Vec<String>,
    },
    #[error("{place} differs from what is built here from its recipe and lock:\n  {}", differences.join("\n  "))]
    NotReproduced {
        place: String,
        /// The imgbuild version that created the release.
        version: String,
        differences: Vec<String>,
    },
    #[error(transparent)]
    Downloads(FetchError),
    #[error(transparent)]
    FetchSums(FetchError),
    #[error(
        "there is no signature to check with the key {key}: {}",
        with_causes(source)
    )]
    NoSignature {
        /// ID of the expected signing key.
        key: String,
        source: FetchError,
    },
    #[error("the release lacks the signature of the key {0}")]
    NoCosignature(KeyId),
    #[error("{place} has the checksums of a release, but lacks its subdirectories")]
    NoSubdirectories { place: String },
    #[error("the signature of {SUMS} is invalid")]
    Signature(#[from] SignatureError),
    #[error(transparent)]
    Sums(#[from] SumsError),
    #[error(
        "its manifest lists {}: expected at most {}",
        ByteSize::bytes(*size),
        ByteSize::bytes(*limit)
    )]
    TooLarge {
        /// Total size of the release's files in bytes.
        size: u64,
        /// Download limit in bytes.
        limit: u64,
    },
    #[error("{} is the output of a build, not a release", .0.display())]
    Build(PathBuf),
    #[error("there is no manifest")]
    NoManifest,
    #[error("{0} changed during verification")]
    Changed(ReleasePath),
    /// The location is neither a directory nor a URL.
    #[error(transparent)]
    Location(#[from] LocationError),
    /// A file could not be read or written. The error includes its path.
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Project(#[from] ProjectError),
    #[error(transparent)]
    Request(#[from] AnyError),
    #[error(transparent)]
    Release(#[from] ReleaseError),
}

impl Classified for VerifyError {
    fn class(&self) -> ErrorClass {
        let failure = match self {
            Self::Downloads(error) | Self::FetchSums(error) => error.class().failure,
            Self::Problems { .. }
            | Self::NotReproduced { .. }
            | Self::NoSignature { .. }
            | Self::NoCosignature(_)
            | Self::NoSubdirectories { .. }
            | Self::Signature(_)
            | Self::Sums(_)
            | Self::NoManifest
            | Self::Build(_)
            | Self::TooLarge { .. }
            | Self::Changed(_) => Failure::Verify,
            Self::Location(_) => Failure::Other,
            Self::Io(_) => Failure::Storage,
            Self::Project(error) => error.class().failure,
            Self::Request(error) => error.class().failure,
            Self::Release(error) => error.class().failure,
        };
        ErrorClass {
            failure,
            hint: self.hint(),
        }
    }
}

impl VerifyError {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Problems { .. } => {
                "do not use it: download it again from its publisher".to_owned()
            }
            Self::NotReproduced { version, .. } => format!(
                "its files are unchanged since publication; compare with the same build of imgbuild \
                 that made it ({version}), because other builds may produce different images. If these \
                 differ, too, do not use it"
            ),
            Self::Build(directory) => format!(
                "`imgbuild release NAME` creates a release; to check these files instead: cd {} && sha256sum \
                 -c {SUMS}",
                quoted(directory)
            ),
            Self::FetchSums(_) => {
                format!("a release is a directory that contains {SUMS}, or its URL")
            }
            Self::NoSignature { .. } => {
                "without --key, `verify` checks the checksums, but not who created them".to_owned()
            }
            Self::NoCosignature(_) => {
                "the holder of that key adds it with `imgbuild release NAME --countersign RELEASE --sign-key FILE`"
                    .to_owned()
            }
            Self::NoSubdirectories { .. } => {
                "a server without directories, such as GitHub Releases, needs a release that was made with \
                 `imgbuild release NAME --flat`. Otherwise upload or copy the whole directory"
                    .to_owned()
            }
            Self::TooLarge { .. } => {
                "download it with another tool and verify the directory".to_owned()
            }
            Self::Signature(_) => {
                "either this is not the publisher's key, or the release has been tampered with"
                    .to_owned()
            }
            Self::Project(error) => return error.class().hint,
            Self::Request(error) => return error.class().hint,
            Self::Release(error) => return error.class().hint,
            _ => return None,
        })
    }
}
