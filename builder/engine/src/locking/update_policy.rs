//! Selects the pinned versions that a new lock may replace.

use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UpdatePolicy {
    /// Keep every pin, even if the mirrors now have only newer versions, and read no index. A lock
    /// that lacks packages of the recipe is treated as with [`Self::Keep`].
    Freeze,
    /// Keep every pin, unless a new package needs a different version or its file is gone.
    Keep,
    /// Also update these packages (or `etcd`).
    Update(BTreeSet<String>),
    All,
}

impl UpdatePolicy {
    pub(super) fn should_update(&self, name: &str) -> bool {
        *self == Self::All || self.is_named(name)
    }

    pub(super) fn is_named(&self, name: &str) -> bool {
        matches!(self, Self::Update(names) if names.contains(name))
    }
}
