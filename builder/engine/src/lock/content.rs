//! The part of a lock that pins downloads, programs and container images.

use imgbuild_base::{Arch, Digest, credentials};
use imgbuild_golang::GoLock;
use imgbuild_recipe::resolved::{ContainerImage, GoProgram, ImageOrigin};
use imgbuild_recipe::values::{ArtifactName, DownloadUrl};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ContentLock {
    /// Sorted by name and URL.
    #[serde(rename = "download", default, skip_serializing_if = "Vec::is_empty")]
    pub downloads: Vec<LockedDownload>,
    /// Sorted by name and settings.
    #[serde(rename = "program", default, skip_serializing_if = "Vec::is_empty")]
    pub programs: Vec<LockedProgram>,
    /// Sorted by name. Images that are made from a program are pinned by that.
    #[serde(
        rename = "container_image",
        default,
        skip_serializing_if = "Vec::is_empty"
    )]
    pub images: Vec<LockedImage>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockedImage {
    pub name: String,
    /// The path of the archive, if the image is not from a registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// Set for an image from a registry, if the lock has several architectures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arch: Option<Arch>,
    /// The digest of the archive, or of the manifest for the architecture.
    pub sha256: Digest,
    /// The size of the archive or of all layers, in bytes.
    pub size: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<LockedBlob>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub layers: Vec<LockedBlob>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockedBlob {
    pub sha256: Digest,
    /// In bytes.
    pub size: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockedDownload {
    pub name: String,
    /// Without credentials.
    pub url: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    pub sha256: Digest,
    /// In bytes.
    pub size: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockedProgram {
    pub name: String,
    /// See [`GoProgram::lock_input`].
    pub settings: String,
    /// The path of the module that contains the program.
    pub module: String,
    /// Set for a published module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Set for a local module: the digest of its go.mod and go.sum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requirements: Option<Digest>,
    pub go: GoLock,
}

impl ContentLock {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn find_download(&self, name: &ArtifactName, url: &DownloadUrl) -> Option<&LockedDownload> {
        let url = credentials::remove(url.as_str());
        let mut all = self.downloads.iter();
        all.find(|one| one.name == name.as_str() && credentials::remove(&one.url) == url)
    }

    pub fn find_image(&self, image: &ContainerImage, arch: Arch) -> Option<&LockedImage> {
        let source = match &image.origin {
            ImageOrigin::Registry => None,
            ImageOrigin::Archive(path) => Some(path.to_string()),
            ImageOrigin::Program { .. } => return None,
        };
        let (name, mut all) = (image.name.to_string(), self.images.iter());
        all.find(|one| {
            one.name == name && one.source == source && one.arch.is_none_or(|own| own == arch)
        })
    }

    pub fn find_program(&self, name: &ArtifactName, program: &GoProgram) -> Option<&LockedProgram> {
        let settings = program.lock_input();
        let mut all = self.programs.iter();
        all.find(|one| one.name == name.as_str() && one.settings == settings)
    }

    /// Returns a label and a version for each entry, for comparing two locks.
    pub(crate) fn versions(&self) -> Vec<(String, String)> {
        let mut versions: Vec<(String, String)> = Vec::new();
        for one in &self.downloads {
            let file = one.url.rsplit('/').next().unwrap_or_default();
            let version = one.version.as_deref().unwrap_or(file);
            let version = format!("{version} ({})", one.sha256.short());
            let label = format!("download {}", one.name);
            match versions.last_mut() {
                // It has a different URL for some nodes or architectures.
                Some((last, others)) if *last == label => *others = format!("{others}, {version}"),
                _ => versions.push((label, version)),
            }
        }
        for one in &self.images {
            let arch = one.arch.map_or_default(|arch| format!(" on {arch}"));
            versions.push((
                format!("container image {}{arch}", one.name),
                one.sha256.short(),
            ));
        }
        for one in &self.programs {
            let local = || {
                format!(
                    "local {}",
                    one.requirements.map_or_default(|digest| digest.short())
                )
            };
            let version = one.version.clone().unwrap_or_else(local);
            let (go, modules) = (one.go.toolchain.version, one.go.modules.short());
            let version = format!("{version} (Go {go}, modules {modules})");
            versions.push((format!("program {}", one.name), version));
        }
        versions
    }
}
