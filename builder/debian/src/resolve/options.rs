//! Constraints on the resolution: architecture, exclusions, pins.

use crate::lock::SuiteName;
use crate::relation::PackageName;
use crate::version::Version;
use imgbuild_base::Arch;
use std::collections::{BTreeMap, BTreeSet};

/// Constraints on the resolution.
#[derive(Clone, Debug)]
pub struct ResolveOptions {
    /// The architecture packages are chosen for.
    pub arch: Arch,
    /// Names left out on purpose: these packages are never chosen, and a dependency that
    /// names one of them among its alternatives, or that only they could meet, counts as met.
    pub exclude: BTreeSet<PackageName>,
    /// Packages that are to come in one version or from one suite.
    pub pins: BTreeMap<PackageName, Pin>,
}

/// What a pinned package must be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pin {
    Version(Version),
    /// The newest version of this suite.
    Suite(SuiteName),
}

impl ResolveOptions {
    /// No exclusions and no pins.
    #[must_use]
    pub const fn new(arch: Arch) -> Self {
        Self {
            arch,
            exclude: BTreeSet::new(),
            pins: BTreeMap::new(),
        }
    }

    /// Whether packages are pinned to a version.
    #[must_use]
    pub fn has_versions(&self) -> bool {
        let mut pins = self.pins.values();
        pins.any(|pin| matches!(pin, Pin::Version(_)))
    }

    /// Takes back what pins packages to a version.
    pub fn forget_versions(&mut self) {
        self.pins.retain(|_, pin| !matches!(pin, Pin::Version(_)));
    }
}
