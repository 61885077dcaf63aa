//! What a node's base layer is made of.

use crate::values::{
    DebconfAnswer, DebconfQuestion, KernelPackage, PackageName, RepositoryName, SourcePath,
    TimeZone,
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// What a node's base layer is made of, where that is for a recipe to say. Nodes that are alike
/// in it share one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BaseSpec {
    /// Further Debian packages, sorted, without repetition.
    pub packages: Vec<PackageName>,
    /// Whether all of Debian's Essential packages are there.
    pub essential: bool,
    /// Whether documentation is there.
    #[serde(skip_serializing_if = "is_false")]
    pub docs: bool,
    pub kernel_package: KernelPackage,
    /// Packages that are taken from backports.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub backports: BTreeSet<PackageName>,
    /// Packages that are taken from files next to the recipe.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sources: BTreeMap<PackageName, SourcePath>,
    /// Packages that are taken from a repository of others.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub repositories: BTreeMap<PackageName, RepositoryName>,
    /// Packages whose maintainer scripts are not interpreted.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub skipped_scripts: BTreeSet<PackageName>,
    /// Answers to the questions of packages; the others get the packages' defaults.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub debconf: BTreeMap<DebconfQuestion, DebconfAnswer>,
    /// The time zone, where the recipe sets one. The package tzdata and its answers follow from it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timezone: Option<TimeZone>,
}

/// The package with the time zones.
pub(crate) const TIME_ZONES: &str = "tzdata";

impl BaseSpec {
    /// The packages without the one that is there for the time zone.
    pub fn named_packages(&self) -> impl Iterator<Item = &PackageName> {
        let for_zone = |name: &PackageName| self.timezone.is_some() && name.as_str() == TIME_ZONES;
        self.packages.iter().filter(move |name| !for_zone(name))
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
const fn is_false(flag: &bool) -> bool {
    !*flag
}
