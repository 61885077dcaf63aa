//! The recipe's own directories.

use crate::values::{AccountRef, FileMode};
use imgbuild_base::TreePath;
use serde::{Serialize, Serializer};

/// A directory from the recipe. Without `user`, `group` or `mode`, an existing directory keeps its
/// own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Directory {
    #[serde(serialize_with = "absolute")]
    pub path: TreePath,
    pub user: Option<AccountRef>,
    pub group: Option<AccountRef>,
    pub mode: Option<FileMode>,
    pub lifetime: Lifetime,
    /// Whether the recipe sets `persist`, and so overrides the directory's default.
    #[serde(skip)]
    pub is_persist_set: bool,
}

/// How long the content of a directory lasts, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lifetime {
    /// Below /run or /tmp: empty at every boot.
    Temporary,
    /// Reset to the image at every boot.
    Image,
    /// Below /var.
    State,
    /// Mounted from the state partition.
    Persistent,
}

pub(super) fn absolute<S: Serializer>(path: &TreePath, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&path.absolute())
}
