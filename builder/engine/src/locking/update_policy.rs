//! Selects the pinned versions that a new lock may replace.

use imgbuild_debian::index::{Index, IndexRecord};
use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UpdatePolicy {
    /// Keep every pin, even if the mirrors now have only newer versions, and read no index. A lock
    /// that lacks packages of the recipe is treated as with [`Self::Keep`].
    Freeze,
    /// Keep every pin, unless a new package needs a different version or its file is gone.
    Keep,
    /// Also update these packages (or `etcd`), and all others of the same source packages.
    Update(BTreeSet<String>),
    All,
}

impl UpdatePolicy {
    pub(super) fn should_update(&self, name: &str) -> bool {
        *self == Self::All || self.is_named(name)
    }

    /// Adds the `locked` packages that have the same source as a named one, or a source of that name.
    pub(super) fn expand_to_sources(&self, indexes: &[Index<'_>], locked: &BTreeSet<&str>) -> Self {
        let Self::Update(names) = self else {
            return self.clone();
        };
        let records = || indexes.iter().flat_map(|index| &index.records);
        let is_named = |record: &&IndexRecord<'_>| {
            names.contains(record.name) || names.contains(source_name(record))
        };
        let sources: BTreeSet<&str> = records().filter(is_named).map(source_name).collect();
        let siblings = records()
            .filter(|record| sources.contains(source_name(record)) && locked.contains(record.name));
        Self::Update(
            siblings
                .map(|record| record.name.to_owned())
                .chain(names.iter().cloned())
                .collect(),
        )
    }

    pub(super) fn is_named(&self, name: &str) -> bool {
        matches!(self, Self::Update(names) if names.contains(name))
    }
}

/// Returns a package's source as Debian's advisories name it. Signed kernels are repacked from `linux`.
pub(super) fn source_name<'a>(record: &IndexRecord<'a>) -> &'a str {
    if record.source.starts_with("linux-signed-") {
        "linux"
    } else {
        record.source
    }
}
