//! Artifacts: software from outside Debian, which nodes get in shared layers.

use super::program::GoProgram;
use crate::values::{ArtifactName, DownloadUrl, FileMode, ImageName, SourcePath, UrlWord};
use imgbuild_base::{Digest, TreePath};
use serde::Serialize;

/// A download, a program or a container image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Artifact {
    /// Unique among a node's artifacts.
    pub name: ArtifactName,
    #[serde(flatten)]
    pub source: ArtifactSource,
}

impl Artifact {
    /// Returns the name that `imgbuild lock --update` takes.
    pub fn short_name(&self) -> &str {
        match &self.source {
            ArtifactSource::ContainerImage(image) => image.name.reference.short_name(),
            _ => self.name.as_str(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ArtifactSource {
    Download(Download),
    Program(GoProgram),
    ContainerImage(ContainerImage),
}

impl ArtifactSource {
    /// Returns a short word for the kind, as in the names of layers.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Download(_) => "download",
            Self::Program(_) => "program",
            Self::ContainerImage(_) => "image",
        }
    }

    /// Whether it is built from files next to the recipe, which a release does not contain.
    pub const fn is_local(&self) -> bool {
        match self {
            Self::Download(_) => false,
            Self::Program(program) => program.is_local(),
            Self::ContainerImage(image) => match image.origin {
                ImageOrigin::Registry => false,
                ImageOrigin::Archive(_) => true,
                ImageOrigin::Program { is_local, .. } => is_local,
            },
        }
    }

    /// Returns the settings that the lock depends on, as text. It may contain credentials.
    pub(crate) fn lock_input(&self) -> String {
        match self {
            Self::Program(program) => program.lock_input(),
            Self::Download(download) => {
                let version = download.version.iter().map(|it| format!(" version {it}"));
                let sha256 = download.sha256.iter().map(|it| format!(" sha256 {it}"));
                let details: String = version.chain(sha256).collect();
                format!("{}{details}", download.url)
            }
            Self::ContainerImage(ContainerImage { name, origin }) => match origin {
                ImageOrigin::Registry => name.to_string(),
                ImageOrigin::Archive(path) => format!("{name} from {path}"),
                ImageOrigin::Program { name: program, .. } => format!("{name} of {program}"),
            },
        }
    }
}

/// A file from the web. All placeholders are filled in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Download {
    pub url: DownloadUrl,
    /// With its placeholders.
    #[serde(skip)]
    pub(crate) written_url: DownloadUrl,
    pub version: Option<UrlWord>,
    /// The checksum that the recipe demands. The lock always has one.
    pub sha256: Option<Digest>,
    #[serde(flatten)]
    pub placement: Placement,
    /// The mode of all regular files. If `None`, programs get 0755 and other files 0644.
    pub mode: Option<FileMode>,
}

/// The way from a downloaded file to a node's files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Placement {
    /// The file itself.
    Path(TreePath),
    /// The content of a compressed file.
    Decompress(TreePath),
    /// Members of an archive. There is at least one.
    Extract(Vec<Extraction>),
}

/// A file or directory in an archive, and its place on the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Extraction {
    /// `None` for the whole archive.
    pub member: Option<TreePath>,
    pub to: TreePath,
    /// Whether `to` was written with a trailing slash, so that a file goes into it.
    pub is_directory: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ContainerImage {
    pub name: ImageName,
    pub origin: ImageOrigin,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ImageOrigin {
    Registry,
    Archive(SourcePath),
    /// The files of another artifact.
    Program {
        name: ArtifactName,
        #[serde(skip)]
        is_local: bool,
    },
}

/// The part of an artifact's section that an error concerns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ArtifactPlace {
    /// The key that names the origin, such as `url`.
    Source,
    Checksum,
    /// The command with this binary name.
    Command(String),
    /// An entry of `set`.
    Variable(String),
    /// An entry of `replace`.
    Replacement(String),
    Toolchain,
    /// A member of an archive.
    Member(TreePath),
    /// The destination that is or contains this path on the node.
    Path(TreePath),
}
