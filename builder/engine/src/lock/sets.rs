//! Maps a lock's packages to the nodes that use them.
//!
//! If nodes request different additional packages, each distinct request is resolved separately and
//! gets its own base layer. The lock lists each package once, plus the resolved names for each
//! request. If all nodes are the same, the lock has no sets.

use super::error::LockError;
use imgbuild_debian::lock::LockedPackage;
use imgbuild_debian::relation::PackageName;
use imgbuild_recipe::LockInputs;
use imgbuild_recipe::resolved::{BaseSpec, Board};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The resolved packages for nodes that request the same additional packages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PackageSet {
    /// Additional packages requested for these nodes, including cluster-wide ones.
    pub(super) wished: Vec<String>,
    #[serde(default, skip_serializing_if = "LockInputs::is_empty")]
    inputs: LockInputs,
    /// All packages installed on these nodes.
    pub(super) packages: BTreeSet<PackageName>,
}

impl PackageSet {
    fn new(base: &BaseSpec, board: Board, packages: BTreeSet<PackageName>) -> Self {
        Self {
            wished: base.packages.iter().map(ToString::to_string).collect(),
            inputs: LockInputs::of_base(base, board),
            packages,
        }
    }

    /// Whether this set belongs to the given base layer.
    pub(super) fn is_of(&self, base: &BaseSpec, board: Board) -> bool {
        let own = Self::new(base, board, BTreeSet::new());
        (&own.wished, &own.inputs) == (&self.wished, &self.inputs)
    }
}

/// The resolved packages of a base layer.
pub(super) struct BasePackages {
    pub(super) packages: Vec<LockedPackage>,
    /// The packages that were requested by the recipe, directly or as dependencies.
    pub(super) whole: BTreeSet<PackageName>,
}

/// The packages of all base layers, as stored in the lock.
#[derive(Default)]
pub(super) struct Combined {
    pub(super) packages: Vec<LockedPackage>,
    pub(super) whole: BTreeSet<PackageName>,
    pub(super) sets: Vec<PackageSet>,
}

/// Merges the resolved packages of all base layers.
pub(super) fn combine(
    board: Board,
    resolved: Vec<(&BaseSpec, BasePackages)>,
) -> Result<Combined, LockError> {
    let mut all: BTreeMap<PackageName, LockedPackage> = BTreeMap::new();
    let mut combined = Combined::default();
    for (base, BasePackages { packages, whole }) in resolved {
        // Base layers with the same packages may differ in configuration.
        if combined.sets.iter().any(|set| set.is_of(base, board)) {
            continue;
        }
        let names = packages.iter().map(|package| package.name.clone());
        let set = PackageSet::new(base, board, names.collect());
        combined.sets.push(set);
        combined.whole.extend(whole);
        for package in packages {
            let known = all
                .entry(package.name.clone())
                .or_insert_with(|| package.clone());
            if known.sha256 != package.sha256 {
                return Err(LockError::TwoVersions {
                    package: package.name.to_string(),
                    one: known.version.to_string(),
                    other: package.version.to_string(),
                });
            }
        }
    }
    if combined.sets.len() == 1 {
        combined.sets.clear();
    }
    combined.packages = all.into_values().collect();
    Ok(combined)
}
