//! Constraints on the resolution: architecture, exclusions, pins.

use crate::lock::SuiteName;
use crate::relation::PackageName;
use crate::version::Version;
use imgbuild_base::{Arch, VersionPattern};
use std::collections::{BTreeMap, BTreeSet};

/// Constraints on the resolution.
#[derive(Clone, Debug)]
pub struct ResolveOptions {
    /// The target architecture.
    pub arch: Arch,
    /// Packages that are never selected. A dependency counts as satisfied if one of its
    /// alternatives is excluded, or if only excluded packages could satisfy it.
    pub exclude: BTreeSet<PackageName>,
    /// Packages pinned to a version or suite.
    pub pins: BTreeMap<PackageName, Pin>,
    /// Versions that the user chose. They apply in addition to `pins`, and are never forgotten.
    pub versions: BTreeMap<PackageName, VersionPattern>,
}

/// The version or suite that a package is pinned to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pin {
    Version(Version),
    /// The newest version in this suite.
    Suite(SuiteName),
}

impl ResolveOptions {
    /// Creates options with no exclusions or pins.
    pub const fn new(arch: Arch) -> Self {
        Self {
            arch,
            exclude: BTreeSet::new(),
            pins: BTreeMap::new(),
            versions: BTreeMap::new(),
        }
    }

    /// Whether any package is pinned to a version.
    pub fn has_versions(&self) -> bool {
        self.pins.values().any(|pin| matches!(pin, Pin::Version(_)))
    }

    /// Removes all version pins.
    pub fn forget_versions(&mut self) {
        self.pins.retain(|_, pin| !matches!(pin, Pin::Version(_)));
    }
}
