//! Errors from creating a release.

use imgbuild_attest::ReleasePathError;
use imgbuild_attest::sbom::BomError;
use imgbuild_base::{AnyError, Classified, ClusterName, ErrorClass, Failure};
use imgbuild_engine::plan::PlanError;
use imgbuild_engine::project::ProjectError;
use imgbuild_engine::project::secret::SecretFileError;
use imgbuild_engine::realise::StepError;
use imgbuild_media::opened::OpenDiskError;
use std::io;
use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum ReleaseError {
    #[error("{} already exists and is not a release", .0.display())]
    Foreign(PathBuf),
    #[error("replacing the release would delete {}, which is not part of it", .0.display())]
    Unlisted(PathBuf),
    #[error("{} is a mount point, so a release cannot replace it", .0.display())]
    MountPoint(PathBuf),
    #[error("preparing the release {}", path.display())]
    Open {
        /// Destination of the release.
        path: PathBuf,
        source: io::Error,
    },
    /// A file could not be written. The error includes its path.
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error(transparent)]
    Steps(#[from] StepError),
    #[error(transparent)]
    Other(#[from] AnyError),
    #[error(transparent)]
    Project(#[from] ProjectError),
    #[error(transparent)]
    Secret(#[from] SecretFileError),
    /// A file name is not valid in a release.
    #[error(transparent)]
    Path(#[from] ReleasePathError),
    #[error("inspecting {stem}")]
    Describe { stem: String, source: OpenDiskError },
    #[error(
        "the release would be signed with {given}, but the recipe's nodes accept only updates signed with {wanted}"
    )]
    OtherKey {
        /// The public key that matches the signing key.
        given: String,
        /// The public key in the recipe's `updates.key`.
        wanted: String,
    },
    #[error("this recipe has no release of its own: it follows that of {0}")]
    Follows(ClusterName),
    /// A layer that nodes need to fetch is missing from the release.
    #[error("the release has no {0}")]
    NoLayer(String),
    #[error(transparent)]
    Bom(#[from] BomError),
    #[error("writing the release's page")]
    Page(#[from] minijinja::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

impl ReleaseError {
    fn cause(&self) -> Option<&dyn Classified> {
        Some(match self {
            Self::Plan(error) => error,
            Self::Steps(error) => error,
            Self::Project(error) => error,
            Self::Secret(error) => error,
            _ => return None,
        })
    }
}

impl Classified for ReleaseError {
    fn class(&self) -> ErrorClass {
        if let Some(cause) = self.cause() {
            return cause.class();
        }
        match self {
            Self::Other(error) => error.class(),
            Self::Foreign(_) => {
                Failure::Storage.hint("rename it, or choose another directory with --out DIR")
            }
            Self::Unlisted(_) => Failure::Storage.hint("move that file out of the release, or choose another directory with --out DIR"),
            Self::MountPoint(_) => Failure::Storage.hint("pass a directory below it with --out DIR"),
            Self::Open { .. } => {
                Failure::Storage.hint("pass a writable directory with --out DIR")
            }
            Self::Io(_) => Failure::Storage.into(),
            Self::OtherKey { .. } => Failure::Recipe.hint(
                "sign with the matching secret key, or first change `key` in [updates] and deploy it to \
                 the nodes",
            ),
            Self::Follows(name) => {
                Failure::Recipe.hint(format!("release the recipe of the cluster {name}"))
            }
            _ => Failure::Other.into(),
        }
    }
}
