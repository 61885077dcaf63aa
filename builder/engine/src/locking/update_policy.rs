//! Selects the pinned versions that a new lock may replace.

use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UpdatePolicy {
    /// Keep every pin, even if the mirrors now have only newer versions, and read no index. A lock
    /// that lacks packages of the recipe is treated as with [`Self::Keep`].
    Freeze,
    /// Update only versions that are no longer available.
    Keep,
    /// Also update these packages (or `etcd`).
    Update(BTreeSet<String>),
    All,
}

impl UpdatePolicy {
    pub(super) fn should_update(&self, name: &str) -> bool {
        match self {
            Self::Freeze | Self::Keep => false,
            Self::Update(names) => names.contains(name),
            Self::All => true,
        }
    }
}
