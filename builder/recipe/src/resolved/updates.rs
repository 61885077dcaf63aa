//! Automatic update settings.

use crate::values::{CheckCommand, DirectoryUrl, ReleaseKey, UpdateWindow};
use imgbuild_base::ClusterName;
use serde::Serialize;

/// The source, schedule and checks for automatic updates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UpdateSettings {
    /// The URL of the newest release.
    pub url: DirectoryUrl,
    pub key: ReleaseKey,
    /// Further keys that must have signed a release.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cosigners: Vec<ReleaseKey>,
    /// The cluster whose releases the nodes install, unless it is their own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<ClusterName>,
    /// The time window in which nodes may reboot.
    pub window: UpdateWindow,
    /// Checks that must pass before a node keeps an update.
    pub checks: Vec<CheckCommand>,
}

impl UpdateSettings {
    /// Returns all keys that must have signed a release.
    pub fn keys(&self) -> impl Iterator<Item = &ReleaseKey> {
        std::iter::once(&self.key).chain(&self.cosigners)
    }
}

/// Commands that run on a node before or after imgbuild restarts it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RestartHook {
    pub commands: Vec<CheckCommand>,
    /// In seconds, for all commands together.
    pub timeout: u16,
}

impl RestartHook {
    pub const fn is_empty(&self) -> bool {
        self.commands.is_empty()
    }
}
