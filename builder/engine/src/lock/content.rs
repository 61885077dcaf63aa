//! The part of a lock that pins downloads, programs and container images.

use imgbuild_base::Digest;
use imgbuild_recipe::values::{ArtifactName, DownloadUrl};
use imgbuild_recipe::without_credentials;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ContentLock {
    /// Sorted by name and URL.
    #[serde(rename = "download", default, skip_serializing_if = "Vec::is_empty")]
    pub downloads: Vec<LockedDownload>,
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

impl ContentLock {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn download(&self, name: &ArtifactName, url: &DownloadUrl) -> Option<&LockedDownload> {
        let url = without_credentials(url.as_str());
        let mut all = self.downloads.iter();
        all.find(|one| one.name == name.as_str() && one.url == url)
    }

    /// Returns a label and a version for each entry, for comparing two locks.
    pub(super) fn versions(&self) -> Vec<(String, String)> {
        let mut versions = Vec::new();
        for one in &self.downloads {
            let file = one.url.rsplit('/').next().unwrap_or_default();
            let version = one.version.as_deref().unwrap_or(file);
            let version = format!("{version} ({})", one.sha256.short());
            versions.push((format!("download {}", one.name), version));
        }
        versions
    }
}
