//! Maps a lock's packages to the nodes that use them.
//!
//! If nodes request different additional packages, each distinct request is resolved separately and
//! gets its own base layer. The lock lists each version once, plus the resolved names for each
//! request. If all nodes are the same, the lock has no sets.

use super::error::LockError;
use imgbuild_debian::lock::LockedPackage;
use imgbuild_debian::relation::PackageName;
use imgbuild_debian::version::Version;
use imgbuild_etcd::debian::PACKAGES as ETCD_PACKAGES;
use imgbuild_recipe::LockInputs;
use imgbuild_recipe::resolved::BaseSpec;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The resolved packages for nodes that request the same additional packages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PackageSet {
    /// Additional packages requested for these nodes, including cluster-wide ones.
    pub(crate) wished: Vec<String>,
    pub(crate) inputs: LockInputs,
    /// All packages installed on these nodes.
    pub(crate) packages: BTreeSet<PackageName>,
    /// Their versions of the packages that the lock has in several versions.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    versions: BTreeMap<PackageName, Version>,
}

impl PackageSet {
    fn new(base: &BaseSpec, packages: BTreeSet<PackageName>) -> Self {
        Self {
            wished: base.packages.iter().map(ToString::to_string).collect(),
            inputs: LockInputs::base_inputs(base),
            packages,
            versions: BTreeMap::new(),
        }
    }

    pub(crate) fn contains(&self, package: &LockedPackage) -> bool {
        let version = self.versions.get(&package.name);
        self.packages.contains(&package.name) && version.is_none_or(|own| *own == package.version)
    }

    /// Whether this set belongs to the given base layer.
    pub(crate) fn matches_base(&self, base: &BaseSpec) -> bool {
        let own = Self::new(base, BTreeSet::new());
        (&own.wished, &own.inputs) == (&self.wished, &self.inputs)
    }
}

/// The resolved packages of a base layer.
pub(crate) struct BasePackages {
    pub(crate) packages: Vec<LockedPackage>,
    /// The packages that were requested by the recipe, directly or as dependencies.
    pub(crate) whole: BTreeSet<PackageName>,
}

/// The packages of all base layers, as stored in the lock.
#[derive(Default)]
pub(crate) struct CombinedPackages {
    pub(crate) packages: Vec<LockedPackage>,
    pub(crate) whole: BTreeSet<PackageName>,
    pub(crate) sets: Vec<PackageSet>,
}

/// Merges the resolved packages of all base layers.
pub(crate) fn combine_bases(
    resolved: Vec<(&BaseSpec, BasePackages)>,
) -> Result<CombinedPackages, LockError> {
    let mut all: BTreeMap<PackageName, Vec<LockedPackage>> = BTreeMap::new();
    let mut combined = CombinedPackages::default();
    for (base, BasePackages { packages, whole }) in resolved {
        // Base layers with the same packages may differ in configuration.
        if combined.sets.iter().any(|set| set.matches_base(base)) {
            continue;
        }
        let names = packages.iter().map(|package| package.name.clone());
        let mut set = PackageSet::new(base, names.collect());
        combined.whole.extend(whole);
        for package in packages {
            set.versions
                .insert(package.name.clone(), package.version.clone());
            add_version(all.entry(package.name.clone()).or_default(), package)?;
        }
        combined.sets.push(set);
    }
    for set in &mut combined.sets {
        set.versions.retain(|name, _| all[name].len() > 1);
    }
    if combined.sets.len() == 1 {
        combined.sets.clear();
    }
    combined.packages = all.into_values().flatten().collect();
    Ok(combined)
}

/// Adds a package to its `known` versions, which stay sorted.
fn add_version(known: &mut Vec<LockedPackage>, package: LockedPackage) -> Result<(), LockError> {
    if known.iter().any(|known| known.sha256 == package.sha256) {
        return Ok(());
    }
    // Sets tell files apart by version, and all nodes share the layer with Debian's etcd.
    let is_etcd = ETCD_PACKAGES.contains(&package.name.as_str());
    if let Some(other) = known
        .iter()
        .find(|known| is_etcd || known.version == package.version)
    {
        return Err(LockError::TwoVersions {
            package: package.name.to_string(),
            one: other.version.to_string(),
            other: package.version.to_string(),
        });
    }
    known.push(package);
    known.sort_by(|a, b| a.version.cmp(&b.version));
    Ok(())
}
