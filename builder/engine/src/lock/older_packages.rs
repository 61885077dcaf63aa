//! Works out from a lock alone which packages a node had, after the recipe has changed.

use super::format::Lock;
use super::sets::PackageSet;
use imgbuild_base::NodeName;
use imgbuild_debian::lock::LockedPackage;
use imgbuild_etcd::debian::PACKAGES as ETCD_PACKAGES;
use std::collections::BTreeSet;

/// Returns the packages of a node's base layer. A node that the lock does not name gets the
/// cluster's.
pub(crate) fn packages_of<'l>(lock: &'l Lock, node: &NodeName) -> Vec<&'l LockedPackage> {
    let debian = lock.debian(lock.first_machine());
    let set = find_package_set(lock, node).or(debian.sets.first());
    let has_etcd_layer =
        (lock.inputs.iter()).any(|(key, value)| key.ends_with("etcd.source") && value == "debian");
    debian
        .packages
        .iter()
        .filter(|package| set.is_none_or(|set| set.contains(package)))
        .filter(|package| !has_etcd_layer || !ETCD_PACKAGES.contains(&package.name.as_str()))
        .collect()
}

fn find_package_set<'l>(lock: &'l Lock, node: &NodeName) -> Option<&'l PackageSet> {
    let own = |key: &str| lock.inputs.get(&format!("node.{node}.{key}"));
    let input = |key: &str| own(key).or_else(|| lock.inputs.get(key));
    let time_zones = (input("image.timezone") == Some("yes")).then_some("tzdata");
    let wished: BTreeSet<&str> = [
        lock.inputs.get("image.packages"),
        own("packages"),
        time_zones,
    ]
    .into_iter()
    .flatten()
    .flat_map(str::split_whitespace)
    .collect();
    // A set omits the settings that are off, so the one with the most inputs fits best.
    lock.debian(lock.first_machine())
        .sets
        .iter()
        .filter(|set| set.wished.iter().eq(wished.iter().copied()))
        .filter(|set| {
            set.inputs
                .iter()
                .all(|(key, value)| input(key) == Some(value))
        })
        .max_by_key(|set| set.inputs.iter().count())
}
