//! Errors in running a step.

use super::packed_tree::PackError;
use imgbuild_base::tree::Collision;
use imgbuild_base::{AnyError, Classified, ErrorClass, Failure, NodeName, PathError};
use imgbuild_cache::CacheError;
use imgbuild_debian::deb::{DebError, PackManifestError};
use imgbuild_etcd::container::{self, ContainerError};
use imgbuild_etcd::{BinariesError, EtcdReleaseError};
use imgbuild_fetch::{FetchError, LocationError};
use imgbuild_formats::grub::GrubError;
use imgbuild_formats::oci::ImageReference;
use imgbuild_formats::squashfs::{SquashReadError, SquashWriteError};
use imgbuild_golang::HostPlatform;
use imgbuild_recipe::values::ArtifactName;
use imgbuild_recipe::{ArtifactProblem, NodeFileError, RecipeErrors};
use imgbuild_store::StoreError;
use imgbuild_system::ComposeError;
use imgbuild_system::boot::BootError;
use imgbuild_system::check::CheckError;
use std::collections::BTreeSet;
use std::io;

#[derive(Debug, thiserror::Error)]
pub enum StepError {
    #[error("{doing}")]
    Doing {
        /// A gerund phrase.
        doing: String,
        source: Box<StepError>,
    },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error("the repository {repository} no longer has the locked version of {package}")]
    Deleted {
        repository: String,
        package: String,
        source: FetchError,
    },
    /// The mirrors have replaced a locked package, and the snapshot archive is of no help.
    #[error(transparent)]
    Gone(FetchError),
    /// The mirrors lack many packages, and all of them are security updates.
    #[error(transparent)]
    NoSecurityArchive(FetchError),
    /// The mirrors have replaced these locked packages, and the snapshot archive is failing for now.
    #[error("{error}")]
    Unavailable {
        packages: BTreeSet<String>,
        error: FetchError,
    },
    /// An error whose hint was completed with facts about the project.
    #[error(transparent)]
    Explained(AnyError),
    #[error(transparent)]
    FetchRelease(FetchError),
    #[error("cannot download {name}")]
    FetchDownload {
        name: ArtifactName,
        source: FetchError,
    },
    #[error("cannot download the container image {image}")]
    FetchImage {
        image: ImageReference,
        hint: String,
        source: FetchError,
    },
    /// A problem that has not been located in the recipe yet.
    #[error(transparent)]
    Artifact(Box<ArtifactProblem>),
    #[error("{0}")]
    Recipe(#[source] RecipeErrors),
    /// Problems with files that cannot be traced to a section of the recipe.
    #[error("{}", .0.iter().map(|one| &*one.problem).collect::<Vec<_>>().join("\n"))]
    Files(Vec<NodeFileError>),
    #[error("a layer of the release cannot be read")]
    ReleasedLayer(#[from] SquashReadError),
    #[error(transparent)]
    Cache(#[from] CacheError),
    /// An invalid mirror or upstream URL.
    #[error(transparent)]
    Mirror(#[from] LocationError),
    #[error("the {what} is not in the store, and --offline is set")]
    Offline { what: String },
    #[error("{step} is neither in the store nor in a cache, and --cache-only forbids building it")]
    NotShared { step: String },
    #[error(transparent)]
    Package(Box<DebError>),
    #[error("the stored package cannot be read")]
    StoredPackage(#[from] PackManifestError),
    #[error(transparent)]
    Pack(#[from] PackError),
    #[error("the stored boot loader cannot be read")]
    StoredLoader(#[from] GrubError),
    #[error("the record of etcd's origin")]
    Origin(#[from] serde_json::Error),
    #[error(transparent)]
    Compose(Box<ComposeError>),
    #[error("checking the base system")]
    Check(#[from] CheckError),
    #[error(transparent)]
    Boot(Box<BootError>),
    #[error(transparent)]
    Squash(#[from] SquashWriteError),
    #[error(transparent)]
    Release(Box<EtcdReleaseError>),
    #[error(transparent)]
    Binaries(#[from] BinariesError),
    #[error(transparent)]
    Container(#[from] ContainerError),
    #[error(
        "the package {} has no /{}",
        container::PAUSE_PACKAGE,
        container::PAUSE_PROGRAM
    )]
    NoPauseProgram,
    #[error(transparent)]
    Collision(#[from] Collision),
    #[error(transparent)]
    Path(#[from] PathError),
    #[error("compiling Go code needs Linux on amd64 or arm64")]
    Host,
    #[error("the lock pins no Go toolchain for {0}")]
    Unpinned(HostPlatform),
    /// The Go toolchain or modules are unavailable, or compilation failed.
    #[error(transparent)]
    Go(AnyError),
    #[error(transparent)]
    Signing(AnyError),
    /// Output was requested for a node that is not part of the build.
    #[error("the build has no output for the node {node}")]
    NotPlanned { node: NodeName },
    #[error("the base system")]
    Node(#[from] imgbuild_cluster::ComposeNodeError),
    /// A public file or unit is invalid.
    #[error(transparent)]
    Public(imgbuild_cluster::ComposeNodeError),
    #[error("the stored {what} of {step} is damaged every time it is read")]
    KeepsBreaking { step: String, what: String },
    #[error("the stored result of {step} has no {what}")]
    Incomplete { step: String, what: String },
    #[error("{step} produced a different result when it was rebuilt")]
    Changed { step: String },
}

/// Implements `From` by boxing large errors, to keep `Result`s small.
macro_rules! boxed {
    ($($variant:ident($error:ty)),+ $(,)?) => {
        $(impl From<$error> for StepError {
            fn from(error: $error) -> Self {
                Self::$variant(Box::new(error))
            }
        })+
    };
}

boxed!(
    Compose(ComposeError),
    Boot(BootError),
    Release(EtcdReleaseError),
    Package(DebError),
    Artifact(ArtifactProblem),
);

impl StepError {
    /// Wraps a failure to fetch the Go toolchain or modules.
    pub(crate) fn from_go_fetch(error: AnyError) -> Self {
        Self::Go(error.as_failure(Failure::Fetch))
    }

    /// Wraps a compiler error.
    pub(crate) fn from_compiler(error: AnyError) -> Self {
        Self::Go(error.as_failure(Failure::Other))
    }

    /// Adds the current activity as context.
    pub(crate) fn with_context(self, doing: String) -> Self {
        Self::Doing {
            doing,
            source: Box::new(self),
        }
    }
}

impl StepError {
    /// Whether a new lock is among the remedies.
    pub(crate) fn suggests_lock(&self) -> bool {
        match self {
            Self::FetchImage { source, .. } => source.is_missing(),
            Self::FetchDownload { source, .. } => !source.is_offline(),
            Self::Deleted { .. }
            | Self::Gone(_)
            | Self::NoSecurityArchive(_)
            | Self::Unavailable { .. }
            | Self::Unpinned(_)
            | Self::Host => true,
            _ => false,
        }
    }
}

impl Classified for StepError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Doing { source, .. } => source.class(),
            Self::Store(error) => error.class(),
            Self::Cache(error) => error.class(),
            Self::FetchRelease(error) if error.class().failure == Failure::Fetch => {
                Failure::Fetch.hint(
                    "if you cannot reach upstream, set etcd.source = \"build\" to compile etcd from \
                     its Go modules or \"debian\" to use Debian's packages, or pass another location \
                     with --etcd-mirror URL",
                )
            }
            Self::Fetch(error) | Self::FetchRelease(error) => {
                error.class().failure.hint(fetch_hint(error))
            }
            Self::FetchImage {
                image,
                hint,
                source,
            } if source.is_missing() => Failure::Fetch.hint(format!(
                "if the registry has deleted the locked image, pin the current one with \
                 `imgbuild lock NAME --update {}`. Otherwise, {hint}",
                image.short_name()
            )),
            Self::FetchImage { hint, source, .. } => source.class().failure.hint(hint.clone()),
            Self::FetchDownload { name, source } => {
                source.class().failure.hint(if source.is_offline() {
                    "run it once without --offline".to_owned()
                } else {
                    format!(
                        "check the network, or build with a store or cache that has the file; if it has \
                         changed for a good reason, pin it again with `imgbuild lock NAME --update {name}`"
                    )
                })
            }
            Self::Artifact(mistake) => Failure::Recipe.hint(&mistake.instead),
            Self::Public(error) => error.class(),
            Self::Recipe(errors) => errors.class(),
            Self::Files(found) => match found.first() {
                Some(first) => Failure::Recipe.hint(&first.instead),
                None => Failure::Recipe.into(),
            },
            Self::ReleasedLayer(_) => Failure::Verify.into(),
            Self::Deleted { .. } => Failure::Fetch.hint(
                "pin the current version with `imgbuild lock NAME`, or build with a store or cache that \
                 has the old one",
            ),
            Self::Gone(_) => Failure::Fetch.hint(
                "if Debian has replaced the locked version, run `imgbuild lock NAME`, which pins the \
                 current one and keeps the other pins. To keep it, build with a store, cache or \
                 --mirror that has it",
            ),
            Self::NoSecurityArchive(_) => Failure::Fetch.hint(
                "all of these are in Debian's security archive, debian-security, which many mirrors lack: add one \
                 that has it with --mirror URL. If yours does, Debian has replaced these versions: run `imgbuild \
                 lock NAME`",
            ),
            Self::Unavailable { packages, .. } => Failure::Fetch.hint(format!(
                "run the command again later (finished downloads are kept), or pin the current version \
                 with `imgbuild lock NAME --update {}`",
                Vec::from_iter(packages.iter().map(String::as_str)).join(" ")
            )),
            Self::Offline { .. } => Failure::Fetch.hint("run it once without --offline"),
            Self::NotShared { .. } => Failure::Fetch.hint(
                "populate the cache first: `imgbuild fleet warm DIR --cache URL --cache-push \
                 --cache-sign-key KEY`. If it is already populated, pass the signing key with \
                 --cache-key",
            ),
            Self::Go(error) | Self::Signing(error) | Self::Explained(error) => error.class(),
            Self::Mirror(_) => Failure::Fetch.into(),
            Self::Package(_) | Self::Release(_) | Self::Binaries(_) => Failure::Verify.into(),
            Self::NoPauseProgram => Failure::Verify.hint(
                "this version of imgbuild supports the one in Debian 13: use the lock that it came with",
            ),
            Self::Unpinned(_) => Failure::Lock.hint("lock the recipe again with `imgbuild lock`"),
            Self::StoredPackage(_)
            | Self::Pack(_)
            | Self::StoredLoader(_)
            | Self::Origin(_)
            | Self::Incomplete { .. } => {
                Failure::Storage.hint("`imgbuild store verify` removes damaged files")
            }
            Self::KeepsBreaking { .. } => Failure::Storage
                .hint("check the store's disk, or use another directory with --store DIR"),
            Self::Io(_) | Self::Squash(_) => Failure::Storage.into(),
            Self::Changed { .. } => {
                Failure::Difference.hint("build again with --check, which shows the difference")
            }
            Self::Compose(error) if error.is_recipe_error() => Failure::Recipe.into(),
            Self::Boot(error) if error.is_recipe_error() => Failure::Recipe.into(),
            Self::Host => Failure::Other.hint(
                "build on a 64-bit machine, or set `source` in [etcd] to \"debian\" (for 64-bit images also \
                 \"release\") and run `imgbuild lock`",
            ),
            Self::Compose(_)
            | Self::Check(_)
            | Self::Boot(_)
            | Self::Container(_)
            | Self::Collision(_)
            | Self::Path(_)
            | Self::NotPlanned { .. }
            | Self::Node(_) => Failure::Other.into(),
        }
    }
}

/// Returns the hint for a failed fetch.
pub(crate) fn fetch_hint(error: &FetchError) -> &'static str {
    match error.class().failure {
        Failure::Fetch if error.is_offline() => {
            "omit --offline, or pass a directory that contains it with --mirror DIR"
        }
        Failure::Fetch if error.is_blocked() => {
            "pass a mirror with --mirror URL, or use a different network: such a block can last for days"
        }
        Failure::Fetch if error.is_throttled() || error.is_outage() => {
            "run the command again later (finished downloads are kept), or pass a mirror with --mirror URL"
        }
        Failure::Fetch => "pass a mirror that has it with --mirror URL",
        Failure::Verify => "the download was discarded; to try another mirror, pass --mirror URL",
        _ => "`imgbuild store gc` frees space; --store DIR uses another directory",
    }
}
