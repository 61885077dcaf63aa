//! Releases that nodes fetch by themselves.

use crate::values::{CheckCommand, DirectoryUrl, ReleaseKey, UpdateWindow};
use serde::Serialize;

/// From where, when and how nodes update themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UpdateSettings {
    /// Where the newest release is.
    pub url: DirectoryUrl,
    pub key: ReleaseKey,
    /// When nodes may restart.
    pub window: UpdateWindow,
    /// What must succeed on a node before it keeps an update.
    pub checks: Vec<CheckCommand>,
}
