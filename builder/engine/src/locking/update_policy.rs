//! Selects the pinned versions that a new lock may replace.

use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UpdatePolicy {
    /// Update only versions that are no longer available.
    Keep,
    /// Also update these packages (or `etcd`).
    Update(BTreeSet<String>),
    All,
}

impl UpdatePolicy {
    pub(super) fn updates(&self, name: &str) -> bool {
        match self {
            Self::Keep => false,
            Self::Update(names) => names.contains(name),
            Self::All => true,
        }
    }
}
