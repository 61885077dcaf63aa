//! The release manifest, `manifest.json`, which describes the content of the images.

use crate::file::{FileRecord, Layout};
use imgbuild_base::{Arch, Digest, Epoch};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Version of the manifest format. Version 1 has neither results nor templates.
pub const VERSION: u32 = 2;

/// Describes every file of a release except the checksums, the signature, the provenance and the
/// manifest itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    pub version: u32,
    pub name: String,
    /// Name and version of the program that built the release.
    pub builder: Builder,
    /// The timestamp used in every output, in Unix seconds.
    pub epoch: Epoch,
    /// The board of the recipe's `[image]`.
    pub board: String,
    pub arch: Arch,
    pub recipe: FileRecord,
    pub lock: FileRecord,
    /// One SBOM per architecture.
    pub sboms: BTreeMap<Arch, FileRecord>,
    /// The release notes.
    pub notes: FileRecord,
    /// A web page with the release notes and more detail.
    pub page: FileRecord,
    /// Identifies the cluster secret, if the release includes per-node images.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_fingerprint: Option<String>,
    pub layers: Vec<FileRecord>,
    /// Files besides the layers that nodes download for automatic updates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub updates: Vec<FileRecord>,
    /// Public keys and signatures for a cluster with custom Secure Boot keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secure_boot: Vec<FileRecord>,
    /// The records of the build's steps, and those of their outputs that are not layers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub results: Vec<FileRecord>,
    pub images: Vec<ImageRecord>,
}

/// The program that built a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Builder {
    pub name: String,
    pub version: String,
}

impl Builder {
    pub fn this() -> Self {
        Self {
            name: "imgbuild".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImageRecord {
    pub file: FileRecord,
    pub packing: Packing,
    pub block_map: FileRecord,
    pub nodes: Vec<String>,
    /// Set together with `arch`, if either differs from the manifest's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub board: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arch: Option<Arch>,
    /// Whether the image contains the node layers, and therefore private keys.
    pub secret: bool,
    /// The uncompressed disk.
    pub disk: DiskRecord,
    /// Copies of this disk for hypervisors and clouds, by the name of the format.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub templates: BTreeMap<String, FileRecord>,
}

/// The compression format of an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Packing {
    /// An uncompressed disk.
    Raw,
    Zstd,
    Xz,
}

impl Packing {
    pub const ALL: [Self; 3] = [Self::Raw, Self::Zstd, Self::Xz];

    /// Returns the file name suffix for this format.
    pub const fn suffix(self) -> &'static str {
        match self {
            Self::Raw => ".img",
            Self::Zstd => ".img.zst",
            Self::Xz => ".img.xz",
        }
    }
}

/// A disk and its content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskRecord {
    /// In bytes.
    pub size: u64,
    pub sha256: Digest,
    /// Partition table type: `GPT` or `MBR`.
    pub table: String,
    /// Ordered by partition number.
    pub partitions: Vec<PartitionRecord>,
    /// The file system of the first partition.
    pub boot: BootRecord,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PartitionRecord {
    /// Offset in bytes.
    pub start: u64,
    /// In bytes.
    pub size: u64,
}

/// The boot partition's FAT volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootRecord {
    pub label: String,
    pub volume_id: u32,
    /// All boot files and layers on the volume, by path.
    pub files: BTreeMap<String, BootFile>,
}

/// A file on the boot partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootFile {
    /// In bytes.
    pub size: u64,
    pub sha256: Digest,
}

#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    #[error("the manifest cannot be read: {0}")]
    Format(#[from] serde_json::Error),
    #[error(
        "the manifest has format {0}, but this version of imgbuild reads {VERSION}: upgrade imgbuild"
    )]
    Version(u32),
}

impl Manifest {
    /// Parses a manifest.
    pub fn read(text: &[u8]) -> Result<Self, ManifestError> {
        #[derive(Deserialize)]
        struct Head {
            version: u32,
        }
        let head: Head = serde_json::from_slice(text)?;
        match head.version {
            1..=VERSION => Ok(serde_json::from_slice(text)?),
            other => Err(ManifestError::Version(other)),
        }
    }

    /// Iterates over all files that the manifest describes.
    pub fn files(&self) -> impl Iterator<Item = &FileRecord> {
        let images = self.images.iter();
        [&self.recipe, &self.lock, &self.notes, &self.page]
            .into_iter()
            .chain(self.sboms.values())
            .chain(&self.layers)
            .chain(&self.updates)
            .chain(&self.secure_boot)
            .chain(&self.results)
            .chain(images.clone().flat_map(|image| image.templates.values()))
            .chain(images.flat_map(|image| [&image.file, &image.block_map]))
    }

    /// Returns the file that a nested release has at `path`.
    pub fn find(&self, path: &str) -> Option<&FileRecord> {
        self.files().find(|file| file.path.is(path))
    }

    pub fn layout(&self) -> Layout {
        if self.recipe.path.as_str().contains('/') {
            Layout::Nested
        } else {
            Layout::Flat
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn unsupported_version_is_distinguished_from_corruption() {
        assert_matches!(
            Manifest::read(br#"{"version": 3, "new": true}"#),
            Err(ManifestError::Version(3))
        );
        for damaged in [&b"{}"[..], b"", br#"{"version": 1}"#] {
            let error = Manifest::read(damaged);
            assert_matches!(error, Err(ManifestError::Format(_)));
        }
    }
}
