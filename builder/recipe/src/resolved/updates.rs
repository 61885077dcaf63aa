//! Automatic update settings.

use crate::values::{CheckCommand, DirectoryUrl, ReleaseKey, UpdateWindow};
use serde::Serialize;

/// The source, schedule and checks for automatic updates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UpdateSettings {
    /// The URL of the newest release.
    pub url: DirectoryUrl,
    pub key: ReleaseKey,
    /// The time window in which nodes may reboot.
    pub window: UpdateWindow,
    /// Checks that must pass before a node keeps an update.
    pub checks: Vec<CheckCommand>,
}
