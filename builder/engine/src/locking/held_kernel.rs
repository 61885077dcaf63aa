//! Holds back the kernel on Raspberry Pis that use automatic updates.
//!
//! A Pi cannot roll back a kernel or initramfs that hangs, so it rejects any release that changes
//! either. Debian updates its kernel every few weeks, so unless the kernel is held back, these
//! nodes would soon stop receiving all other fixes too.

use super::update_policy::UpdatePolicy;
use imgbuild_base::Events;
use imgbuild_debian::index::Index;
use imgbuild_debian::lock::LockedPackage;
use imgbuild_debian::version::Version;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Machine;
use imgbuild_recipe::resolved::is_boot_package;
use std::collections::BTreeSet;

/// The update policy for the Debian packages of one machine.
#[derive(Clone, Copy)]
pub(super) struct PackagePolicy<'a> {
    update: &'a UpdatePolicy,
    holds_kernel: bool,
}

impl<'a> PackagePolicy<'a> {
    pub(super) fn new(update: &'a UpdatePolicy, recipe: &Recipe, machine: Machine) -> Self {
        Self {
            update,
            holds_kernel: recipe.updates.is_some() && machine.is_raspberry_pi(),
        }
    }

    /// Whether a package keeps its version unless it is named.
    pub(super) fn holds_back(self, name: &str) -> bool {
        self.holds_kernel && is_boot_package(name)
    }

    /// Whether a package gets its newest version. The packages of a held kernel and initramfs are
    /// updated together, and only if one of them is named.
    pub(super) fn should_update(self, name: &str) -> bool {
        if !self.holds_back(name) {
            return self.update.should_update(name);
        }
        matches!(self.update, UpdatePolicy::Update(names) if names.iter().any(|name| is_boot_package(name)))
    }

    /// Warns if updating everything has left out a newer kernel or initramfs.
    pub(super) fn warn_about_held_kernel(
        self,
        packages: &[LockedPackage],
        indexes: &[Index<'_>],
        events: &Events,
    ) {
        if !self.holds_kernel || *self.update != UpdatePolicy::All {
            return;
        }
        let mut held = packages
            .iter()
            .filter(|it| is_boot_package(it.name.as_str()));
        if !held.any(|package| has_newer_version(package, indexes)) {
            return;
        }
        let names = packages.iter().map(|package| package.name.as_str());
        for flavour in BTreeSet::from_iter(names.filter(|name| is_kernel_metapackage(name))) {
            events.warn(format!(
                "kept the locked kernel and initramfs although Debian has updates for them, because Raspberry Pis do \
                 not install those automatically; to get them, run `imgbuild lock NAME --update {flavour}`, then \
                 `imgbuild deploy NAME --allow-kernel-change`"
            ));
        }
    }
}

/// Whether a name is like `linux-image-arm64`, without a version.
fn is_kernel_metapackage(name: &str) -> bool {
    let flavour = name.strip_prefix("linux-image-");
    flavour.is_some_and(|flavour| flavour.starts_with(char::is_alphabetic))
}

fn has_newer_version(package: &LockedPackage, indexes: &[Index<'_>]) -> bool {
    indexes
        .iter()
        .filter(|index| !index.not_automatic || index.suite == package.suite)
        .flat_map(|index| &index.records)
        .filter(|record| record.name == package.name.as_str())
        .filter_map(|record| record.version.parse::<Version>().ok())
        .any(|version| version > package.version)
}
