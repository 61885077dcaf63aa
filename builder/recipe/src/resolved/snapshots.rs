//! Automatic snapshot settings.

use crate::values::{DirectoryUrl, Region, SourcePath};
use imgbuild_base::TreePath;
use serde::Serialize;

/// The interval of a recurring task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum Period {
    Never,
    /// At the beginning of each hour.
    Hourly,
    /// At midnight UTC.
    Daily,
    /// On Mondays at midnight UTC.
    Weekly,
}

impl Period {
    pub const ALL: [Self; 4] = [Self::Never, Self::Hourly, Self::Daily, Self::Weekly];

    /// Returns the length, unless the task never runs.
    pub const fn seconds(self) -> Option<u64> {
        match self {
            Self::Never => None,
            Self::Hourly => Some(3600),
            Self::Daily => Some(86_400),
            Self::Weekly => Some(7 * 86_400),
        }
    }

    /// Returns the name used in recipes. All except `never` are also systemd calendar expressions
    /// (systemd.time(7)).
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

/// A node's snapshot settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Snapshots {
    /// The snapshot interval. Cannot be [`Period::Never`].
    pub every: Period,
    /// The number of snapshots to keep, at least one.
    pub keep: u16,
    /// The snapshot directory, below /var.
    pub dir: TreePath,
    /// The upload destination, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upload: Option<SnapshotUpload>,
    /// The file with the public keys to encrypt for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recipients: Option<SourcePath>,
}

/// S3-compatible object storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SnapshotUpload {
    /// A bucket or a directory in one. Each node uses a subdirectory named after it.
    pub url: DirectoryUrl,
    pub region: Region,
    /// The file with the access key and its secret.
    pub credentials: SourcePath,
}
