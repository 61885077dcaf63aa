//! Errors in planning a build.

use crate::lock::LockError;
use imgbuild_base::{Classified, ErrorClass, Failure, NodeName};
use imgbuild_etcd::{EtcdReleaseError, container};
use imgbuild_formats::oci::ReferenceError;
use imgbuild_formats::squashfs::SquashWriteError;
use imgbuild_recipe::values::{ArtifactName, ModuleName, SourcePath};
use imgbuild_system::OverlayError;

#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// The lock is missing something that the recipe requires.
    #[error(transparent)]
    Lock(#[from] LockError),
    #[error(transparent)]
    Overlay(#[from] OverlayError),
    #[error("image.zstd_level")]
    Level(#[source] SquashWriteError),
    #[error("kernel.blacklist: {node} needs {module} to reach its disk")]
    Blacklisted { node: NodeName, module: ModuleName },
    /// The requested etcd has no upstream release or is not pinned.
    #[error(transparent)]
    Release(#[from] EtcdReleaseError),
    #[error("the name of etcd's container image")]
    Container(#[from] ReferenceError),
    #[error(
        "the lock's {packages} packages do not include {}, the pause process of etcd's pod",
        container::PAUSE_PACKAGE
    )]
    NoPause { packages: usize },
    #[error("the lock does not pin {0}")]
    NotLocked(ArtifactName),
    #[error("{0} has changed since it was pinned")]
    ChangedArchive(SourcePath),
    #[error("the release has no layer for {0}")]
    NotReleased(String),
    #[error("go.mod or go.sum of the program {0} has changed since it was locked")]
    ChangedRequirements(ArtifactName),
    #[error("cannot plan a build from a request for running nodes")]
    NotForBuilding,
    #[error("describing the lock")]
    State(#[source] serde_json::Error),
    #[error("describing the node {node}")]
    Describe {
        node: NodeName,
        source: serde_json::Error,
    },
}

impl Classified for PlanError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Lock(error) => error.class(),
            Self::Level(_) => Failure::Recipe.into(),
            Self::Blacklisted { .. } => Failure::Recipe.hint("remove it from kernel.blacklist"),
            Self::NotReleased(_) => Failure::Verify.into(),
            Self::NotLocked(_)
            | Self::ChangedArchive(_)
            | Self::Release(_)
            | Self::NoPause { .. } => {
                Failure::Lock.hint("lock the recipe again with `imgbuild lock`")
            }
            Self::ChangedRequirements(_) => {
                Failure::Lock.hint("run `imgbuild lock NAME` to pin its modules again")
            }
            Self::State(_) => Failure::Lock.into(),
            Self::Overlay(_)
            | Self::Container(_)
            | Self::NotForBuilding
            | Self::Describe { .. } => Failure::Other.into(),
        }
    }
}
