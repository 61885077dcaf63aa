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
    /// Packages that must come from a particular suite.
    pub suites: BTreeMap<PackageName, SuiteName>,
    /// Versions that the user chose.
    pub versions: BTreeMap<PackageName, VersionPattern>,
    /// Versions from an earlier resolution. Each is kept unless no solution has it.
    pub locked: BTreeMap<PackageName, Version>,
    /// Packages that get the version that they would get if nothing were `locked`.
    pub updated: BTreeSet<PackageName>,
}

impl ResolveOptions {
    /// Creates options with no exclusions or pins.
    pub const fn new(arch: Arch) -> Self {
        Self {
            arch,
            exclude: BTreeSet::new(),
            suites: BTreeMap::new(),
            versions: BTreeMap::new(),
            locked: BTreeMap::new(),
            updated: BTreeSet::new(),
        }
    }
}
