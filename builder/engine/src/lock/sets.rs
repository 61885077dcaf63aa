//! Which of a lock's packages belong to which nodes.
//!
//! Where nodes have additional packages of their own, each distinct set of wishes is resolved by
//! itself and makes its own base layer. The lock has every package once, and for each set of wishes
//! the names that came of it. Where all nodes are the same there are no sets.

use super::error::LockError;
use imgbuild_debian::lock::LockedPackage;
use imgbuild_debian::relation::PackageName;
use imgbuild_recipe::LockInputs;
use imgbuild_recipe::resolved::{BaseSpec, Board};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What nodes with certain additional packages are made of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PackageSet {
    /// The additional packages of these nodes, the cluster's included.
    pub(super) wished: Vec<String>,
    #[serde(default, skip_serializing_if = "LockInputs::is_empty")]
    inputs: LockInputs,
    /// Every package of theirs.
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

    /// Whether it is the set of such base layers.
    pub(super) fn is_of(&self, base: &BaseSpec, board: Board) -> bool {
        let own = Self::new(base, board, BTreeSet::new());
        (&own.wished, &own.inputs) == (&self.wished, &self.inputs)
    }
}

/// What a base layer's wishes came to.
pub(super) struct BasePackages {
    pub(super) packages: Vec<LockedPackage>,
    /// Those of them that are there for the recipe's sake.
    pub(super) whole: BTreeSet<PackageName>,
}

/// The packages of all base layers, as a lock has them.
#[derive(Default)]
pub(super) struct Combined {
    pub(super) packages: Vec<LockedPackage>,
    pub(super) whole: BTreeSet<PackageName>,
    pub(super) sets: Vec<PackageSet>,
}

/// Puts together what each base layer came to.
pub(super) fn combine(
    board: Board,
    resolved: Vec<(&BaseSpec, BasePackages)>,
) -> Result<Combined, LockError> {
    let mut all: BTreeMap<PackageName, LockedPackage> = BTreeMap::new();
    let mut combined = Combined::default();
    for (base, BasePackages { packages, whole }) in resolved {
        // Base layers of the same packages may be set up in different ways.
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
