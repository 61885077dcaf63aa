//! Settings for a node's base layer.

use crate::values::{
    DebconfAnswer, DebconfQuestion, KernelPackage, PackageName, RepositoryName, SourcePath,
    TimeZone,
};
use imgbuild_base::VersionPattern;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The configurable contents of a node's base layer. Nodes with equal specs share a layer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BaseSpec {
    /// Additional Debian packages, sorted and deduplicated.
    pub packages: Vec<PackageName>,
    /// The versions that the recipe chooses for some of `packages`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub versions: BTreeMap<PackageName, VersionPattern>,
    /// Whether all of Debian's Essential packages are installed.
    pub essential: bool,
    /// Whether documentation is installed.
    #[serde(skip_serializing_if = "is_false")]
    pub docs: bool,
    pub kernel_package: KernelPackage,
    /// Packages installed from backports.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub backports: BTreeSet<PackageName>,
    /// Packages installed from files next to the recipe.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sources: BTreeMap<PackageName, SourcePath>,
    /// Packages installed from a third-party repository.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub repositories: BTreeMap<PackageName, RepositoryName>,
    /// Packages whose maintainer scripts are not interpreted.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub skipped_scripts: BTreeSet<PackageName>,
    /// Packages whose maintainer scripts may stop before their end.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub partial_scripts: BTreeSet<PackageName>,
    /// Packages whose maintainer scripts run on the node.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub node_scripts: BTreeSet<PackageName>,
    /// Preseeded debconf answers. Other questions get the package's default.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub debconf: BTreeMap<DebconfQuestion, DebconfAnswer>,
    /// The time zone, if the recipe sets one. Implies the tzdata package and its debconf answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timezone: Option<TimeZone>,
}

/// The time zone data package.
pub(crate) const TIME_ZONES: &str = "tzdata";

impl BaseSpec {
    /// Returns the packages, excluding tzdata if a time zone is set.
    pub fn named_packages(&self) -> impl Iterator<Item = &PackageName> {
        let for_zone = |name: &PackageName| self.timezone.is_some() && name.as_str() == TIME_ZONES;
        self.packages.iter().filter(move |name| !for_zone(name))
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
const fn is_false(flag: &bool) -> bool {
    !*flag
}

/// Whether a package is part of the kernel or the initramfs.
pub fn is_boot_package(name: &str) -> bool {
    let kernel = [
        "linux-image-",
        "linux-base-",
        "linux-binary-",
        "linux-modules-",
    ];
    name == "busybox-static" || kernel.iter().any(|start| name.starts_with(start))
}
