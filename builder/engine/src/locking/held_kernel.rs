//! Holds back the kernel on Raspberry Pis that use automatic updates.
//!
//! A Pi cannot roll back a kernel or initramfs that hangs, so it rejects any release that changes
//! either. Debian updates its kernel every few weeks, so unless the kernel is held back, these
//! nodes would soon stop receiving all other fixes too.

use super::update_policy::UpdatePolicy;
use crate::lock::Debian;
use crate::lock::sets::BasePackages;
use imgbuild_base::{Events, PackageOrigin, Pocket};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_debian::relation::PackageName;
use imgbuild_recipe::resolved::{BaseSpec, Machine};
use std::collections::BTreeSet;

/// Whether a package is part of the kernel or the initramfs.
fn is_boot_package(name: &str) -> bool {
    let kernel = [
        "linux-image-",
        "linux-base-",
        "linux-binary-",
        "linux-modules-",
    ];
    name == "busybox-static" || kernel.iter().any(|start| name.starts_with(start))
}

/// Returns the kernel metapackages, such as `linux-image-arm64`, and whether each comes from
/// backports.
fn kernel_metapackages<'a>(
    packages: impl IntoIterator<Item = &'a LockedPackage>,
) -> BTreeSet<(PackageName, bool)> {
    packages
        .into_iter()
        .filter(|package| {
            let flavour = package.name.as_str().strip_prefix("linux-image-");
            flavour.is_some_and(|flavour| flavour.starts_with(char::is_alphabetic))
        })
        .filter_map(|package| match package.origin() {
            PackageOrigin::Debian { pocket, .. } => {
                Some((package.name.clone(), pocket == Pocket::Backports))
            }
            PackageOrigin::Repository(_) | PackageOrigin::Local => None,
        })
        .collect()
}

/// Restores the boot packages from the `old` lock, unless the user requested a different kernel. If
/// this holds back an update, returns the timestamp of the snapshot that contains them.
pub(super) fn hold(
    machine: Machine,
    update: &UpdatePolicy,
    old: &Debian,
    resolved: &mut [(&BaseSpec, BasePackages)],
    events: &Events,
) -> Option<String> {
    let is_requested = matches!(update, UpdatePolicy::Update(names) if names.iter().any(|name| is_boot_package(name)));
    if !machine.is_raspberry_pi() || is_requested {
        return None;
    }
    let held: BTreeSet<PackageName> = resolved
        .iter_mut()
        .filter_map(|(base, new)| hold_in_base(machine, old, base, new))
        .collect();
    for flavour in &held {
        events.warn(format!(
            "kept the locked kernel and initramfs although Debian has updates for them, because Raspberry Pis do \
             not install those automatically; to get them, run `imgbuild lock NAME --update {flavour}`, then \
             `imgbuild deploy NAME --allow-kernel-change`"
        ));
    }
    (!held.is_empty()).then(|| {
        old.kernel_snapshot
            .as_ref()
            .unwrap_or(&old.snapshot)
            .clone()
    })
}

/// Holds back the boot packages of one base. Returns the kernel metapackage if `new` was changed.
fn hold_in_base(
    machine: Machine,
    old: &Debian,
    base: &BaseSpec,
    new: &mut BasePackages,
) -> Option<PackageName> {
    // The old lock has no package set for this base if the recipe's other packages have changed.
    let mut held = old
        .base_packages(base, machine.board)
        .unwrap_or_else(|_| old.packages.iter().collect());
    held.retain(|package| is_boot_package(package.name.as_str()));
    let wanted = kernel_metapackages(&new.packages);
    let is_current = |old: &&LockedPackage| new.packages.iter().any(|new| new.sha256 == old.sha256);
    if wanted != kernel_metapackages(held.iter().copied()) || held.iter().all(is_current) {
        return None;
    }
    let (flavour, _) = wanted.into_iter().next()?;
    new.packages
        .retain(|package| !is_boot_package(package.name.as_str()));
    new.whole.retain(|name| !is_boot_package(name.as_str()));
    let names = held.iter().map(|package| &package.name);
    new.whole
        .extend(names.filter(|name| old.whole.contains(name)).cloned());
    new.packages.extend(held.into_iter().cloned());
    Some(flavour)
}
