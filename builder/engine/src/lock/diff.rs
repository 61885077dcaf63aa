//! Human-readable differences between two locks.

use super::format::{EtcdLock, Lock};
use imgbuild_recipe::resolved::Machine;
use std::collections::BTreeMap;
use std::fmt;

/// An input that was added, removed or changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockChange {
    pub what: String,
    pub old: Option<String>,
    pub new: Option<String>,
}

/// Returns the changes, sorted by name.
pub fn diff(old: Option<&Lock>, new: &Lock) -> Vec<LockChange> {
    // Packages are labelled with their machine, so that they are compared with their own predecessors.
    let is_mixed = old
        .into_iter()
        .chain([new])
        .any(|lock| lock.machines().count() > 1);
    let is_plain = |machine| !is_mixed || machine == new.first_machine();
    let before = old.map_or_default(|old| input_versions(old, &is_plain));
    let after = input_versions(new, &is_plain);
    let mut names: Vec<&String> = before.keys().chain(after.keys()).collect();
    names.sort();
    names.dedup();
    names
        .into_iter()
        .filter(|name| before.get(*name) != after.get(*name))
        .map(|name| LockChange {
            what: name.clone(),
            old: before.get(name).cloned(),
            new: after.get(name).cloned(),
        })
        .collect()
}

/// Maps each input to its version. Digests distinguish different content with the same version.
fn input_versions(lock: &Lock, is_plain: &dyn Fn(Machine) -> bool) -> BTreeMap<String, String> {
    let packages = lock.machines().flat_map(|(machine, debian)| {
        let by_name = debian.packages.chunk_by(|a, b| a.name == b.name);
        by_name.map(move |all| {
            let versions: Vec<String> = all
                .iter()
                .map(|package| format!("{} ({})", package.version, package.sha256.short()))
                .collect();
            let name = &all[0].name;
            let label = if is_plain(machine) {
                name.to_string()
            } else {
                format!("{name} on {machine}")
            };
            (label, versions.join(", "))
        })
    });
    let etcd = lock.pinned_etcds().enumerate().flat_map(|(at, etcd)| {
        // If nodes use several etcd versions, label all but the first with their version.
        let of = |version: &dyn fmt::Display| match at {
            0 => String::new(),
            _ => format!(" {version}"),
        };
        match etcd {
            EtcdLock::Release(release) => {
                let own = of(&release.version);
                vec![(format!("etcd{own}"), format!("{} release", release.version))]
            }
            EtcdLock::Build(build) => {
                let own = of(&build.version);
                vec![
                    (
                        format!("etcd{own}"),
                        format!("{} from modules", build.version),
                    ),
                    (format!("go{own}"), build.go.toolchain.version.to_string()),
                    (format!("go modules{own}"), build.go.modules.short()),
                ]
            }
        }
    });
    packages
        .chain(etcd)
        .chain(lock.content.versions())
        .collect()
}
