//! The part of a recipe that its lock depends on.

use crate::lock::machines;
use crate::resolved::{
    BaseSpec, Board, ClusterRole, Encryption, EtcdSource, EtcdSourceKind, Firmware, Machine,
    Recipe, RunMode, SecureBoot, Suite,
};
use imgbuild_base::{TreePath, credentials};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The recipe keys that determine the packages, etcd and firmware, with their values as text. A
/// lock stores them so that later changes to the recipe can be detected and reported by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LockInputs(BTreeMap<String, String>);

/// A key whose value differs between the recipe and the lock.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{key} is {} in the recipe and {} in the lock",
    format_value(recipe),
    format_value(lock)
)]
pub struct InputDifference {
    pub key: String,
    /// The value in the recipe, if any.
    pub recipe: Option<String>,
    /// The value in the lock, if any.
    pub lock: Option<String>,
}

fn format_value(value: &Option<String>) -> String {
    match value {
        Some(value) => format!("{value:?}"),
        None => "absent".to_owned(),
    }
}

/// Debian's binaries have a different default directory than upstream's.
fn revert_binaries(source: &mut EtcdSource, bin_dir: &mut TreePath, locked: Option<EtcdSource>) {
    let Some(locked) = locked else { return };
    let usual_dir = |source| match source {
        EtcdSource::Debian => "usr/bin",
        EtcdSource::Release { .. } | EtcdSource::Build { .. } => "usr/local/bin",
    };
    if bin_dir.as_str() == usual_dir(*source)
        && let Ok(dir) = TreePath::new(usual_dir(locked))
    {
        *bin_dir = dir;
    }
    *source = locked;
}

impl LockInputs {
    /// Returns the packages that a node was locked with, if it has no Essential packages.
    pub(crate) fn packages_without_essential(&self, node: &str) -> Option<Vec<&str>> {
        let own = |key: &str| self.get(&format!("node.{node}.{key}"));
        let essential = own("image.essential").or(self.get("image.essential"));
        let lists = [self.get("image.packages"), own("packages")];
        let names = lists.into_iter().flatten().flat_map(str::split_whitespace);
        (essential == Some("no")).then(|| names.collect())
    }

    fn board(&self) -> Option<Board> {
        let board = self.get("image.board")?;
        Board::ALL.into_iter().find(|known| known.as_str() == board)
    }

    /// Returns the machine of `[image]`.
    pub fn machine(&self) -> Option<Machine> {
        Some(Machine {
            board: self.board()?,
            arch: self.get("image.arch")?.parse().ok()?,
        })
    }

    /// Extracts the lock inputs from a recipe.
    pub fn of(recipe: &Recipe) -> Self {
        let (image, all) = (&recipe.image, recipe.all_nodes());
        let Machine { board, arch } = image.machine;
        let words = |words: Vec<&str>| words.join(" ");
        let ssh = if recipe.any_ssh() { "yes" } else { "no" };
        let firmware = if all.any_bios() {
            Firmware::Hybrid
        } else {
            Firmware::Uefi
        };
        let mut inputs: BTreeMap<String, String> = [
            ("image.board", board.as_str().to_owned()),
            ("image.arch", arch.debian().to_owned()),
            (Suite::KEY, image.suite.as_str().to_owned()),
            (
                "image.components",
                words(image.components.iter().map(|one| one.as_str()).collect()),
            ),
            (
                "image.packages",
                words(image.packages.iter().map(|one| one.as_str()).collect()),
            ),
            (
                "image.kernel_modules",
                image.kernel_modules.as_str().to_owned(),
            ),
            ("image.firmware", firmware.as_str().to_owned()),
            ("access.ssh", ssh.to_owned()),
        ]
        .into_iter()
        .map(|(key, value)| (key.to_owned(), value))
        .collect();
        // Rarely used settings are recorded only when enabled.
        if all.any_login() {
            inputs.insert("access.login".to_owned(), "yes".to_owned());
        }
        let mut shared = None;
        for node in &recipe.nodes {
            let Self(base) = Self::base_inputs(&node.system.base);
            match &shared {
                None => {
                    inputs.extend(base.clone());
                    shared = Some(base);
                }
                Some(shared) if *shared == base => {}
                Some(shared) => {
                    let own = shared
                        .keys()
                        .chain(base.keys())
                        .filter(|key| shared.get(*key) != base.get(*key))
                        .map(|key| {
                            let value = base.get(key).map_or("no", String::as_str);
                            (format!("node.{}.{key}", node.name), value.to_owned())
                        });
                    inputs.extend(own);
                }
            }
            let own = node
                .system
                .base
                .named_packages()
                .filter(|name| !image.packages.contains(name));
            let own = words(own.map(|one| one.as_str()).collect());
            if !own.is_empty() {
                inputs.insert(format!("node.{}.packages", node.name), own);
            }
        }
        // If nodes use different etcd builds, record the first node's as the cluster's.
        let sources = recipe.etcd_sources();
        let mut etcd = |of: &str, source: &EtcdSource| {
            inputs.insert(format!("{of}etcd.source"), source.as_str().to_owned());
            if let Some(version) = source.version() {
                inputs.insert(format!("{of}etcd.version"), version.to_string());
            }
        };
        if let Some(first) = sources.first() {
            etcd("", first);
            for node in &recipe.nodes {
                if let Some((own, _)) = node.etcd_binaries().filter(|(own, _)| own != first) {
                    etcd(&format!("node.{}.", node.name), &own);
                }
            }
        }
        if all.any_static_pod() {
            let run = RunMode::StaticPod.as_str().to_owned();
            inputs.insert("etcd.run".to_owned(), run);
        }
        let wishes = [
            ("network.wifi", all.has_wifi()),
            ("firewall.enabled", all.has_firewall()),
            ("updates.url", recipe.updates.is_some()),
            ("snapshots.url", recipe.has_upload()),
            ("snapshots.recipients", recipe.encrypts_snapshots()),
        ];
        for (key, _) in wishes.into_iter().filter(|(_, wished)| *wished) {
            inputs.insert(key.to_owned(), "yes".to_owned());
        }
        if let Some(release) = recipe.followed_release() {
            inputs.insert("updates.release".to_owned(), release.to_string());
            // The lock says which of the release's nodes each one follows.
            let names = recipe.nodes.iter().map(|node| &node.name);
            inputs.extend(names.map(|name| (format!("node.{name}.name"), name.to_string())));
        }
        for repository in &recipe.repositories {
            let key = format!("repository.{}", repository.name);
            inputs.insert(key, repository.to_string());
        }
        for artifact in recipe.artifacts() {
            let key = format!("{}.{}", artifact.source.kind(), artifact.name);
            let value = credentials::without_login(&artifact.source.lock_input());
            // Different nodes may use one name for different artifacts.
            let values = inputs.entry(key).or_default();
            if !values.split(", ").any(|known| known == value) {
                values.extend([if values.is_empty() { "" } else { ", " }, &value]);
            }
        }
        if image.hardware.is_physical() {
            let vendors = image.microcode.iter().map(|vendor| vendor.as_str());
            inputs.insert(
                "image.hardware".to_owned(),
                image.hardware.as_str().to_owned(),
            );
            inputs.insert("image.microcode".to_owned(), words(vendors.collect()));
        }
        if image.secure_boot.is_own() {
            inputs.insert("image.secure_boot".to_owned(), "own".to_owned());
        }
        let encrypt = all.max_encryption();
        if encrypt.is_on() {
            inputs.insert("image.encrypt".to_owned(), encrypt.as_str().to_owned());
        }
        inputs.extend(machines::lock_inputs(recipe));
        Self(inputs).without_credentials()
    }

    /// Takes back the unlocked edits that matter to commands for running nodes: etcd's binaries and run
    /// mode, and new protection. No node can have them, since nothing is built without its lock.
    pub fn revert_unlocked(&self, recipe: &mut Recipe) {
        if self.get("image.secure_boot").is_none() {
            recipe.image.secure_boot = SecureBoot::Debian;
        }
        let had_pods = self.get("etcd.run").is_some();
        let has_new_mode = had_pods != recipe.all_nodes().any_static_pod();
        for node in &mut recipe.nodes {
            if self.get("image.encrypt").is_none() {
                node.image.encrypt = Encryption::No;
            }
            let source = self.find_etcd_source(node.name.as_str());
            match &mut node.part {
                ClusterRole::Member(member) => {
                    revert_binaries(&mut member.etcd.source, &mut member.etcd.bin_dir, source);
                    member.etcd.run = match (has_new_mode, had_pods) {
                        (false, _) => member.etcd.run,
                        (true, true) => RunMode::StaticPod,
                        (true, false) => RunMode::Service,
                    };
                }
                ClusterRole::Client { etcd } => {
                    revert_binaries(&mut etcd.source, &mut etcd.bin_dir, source)
                }
                ClusterRole::None {} => {}
            }
        }
    }

    pub(super) fn find_etcd_source(&self, node: &str) -> Option<EtcdSource> {
        let read = |of: &str| {
            let name = self.get(&format!("{of}etcd.source"))?;
            let version = || self.get(&format!("{of}etcd.version"))?.parse().ok();
            let mut kinds = EtcdSourceKind::ALL.into_iter();
            Some(match kinds.find(|kind| kind.as_str() == name)? {
                EtcdSourceKind::Release => EtcdSource::Release {
                    version: version()?,
                },
                EtcdSourceKind::Build => EtcdSource::Build {
                    version: version()?,
                },
                EtcdSourceKind::Debian => EtcdSource::Debian,
            })
        };
        read(&format!("node.{node}.")).or_else(|| read(""))
    }

    /// Removes the credentials from the URLs of repositories and downloads.
    pub fn without_credentials(mut self) -> Self {
        for (key, value) in &mut self.0 {
            if key.starts_with("repository.") || key.starts_with("download.") {
                *value = credentials::remove(value);
            }
        }
        self
    }

    /// Returns the base layer settings that affect package selection, other than the package names.
    pub fn base_inputs(base: &BaseSpec) -> Self {
        let essential = if base.essential { "yes" } else { "no" };
        let mut keys = BTreeMap::from([
            ("image.essential".to_owned(), essential.to_owned()),
            ("image.kernel".to_owned(), base.kernel_package.to_string()),
        ]);
        if base.timezone.is_some() {
            keys.insert("image.timezone".to_owned(), "yes".to_owned());
        }
        for (name, version) in &base.versions {
            keys.insert(format!("package.{name}.version"), version.to_string());
        }
        for (name, source) in &base.sources {
            keys.insert(format!("package.{name}.source"), source.to_string());
        }
        for (name, repository) in &base.repositories {
            keys.insert(format!("package.{name}.repository"), repository.to_string());
        }
        // The lock records the accounts, services and problems that result from the scripts.
        for name in &base.node_scripts {
            keys.insert(format!("package.{name}.script"), "node".to_owned());
        }
        for name in &base.backports {
            let suite = Suite::Trixie.backports().to_owned();
            keys.insert(format!("package.{name}.suite"), suite);
        }
        Self(keys)
    }

    /// Returns the value of `key`, if it is recorded.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the keys whose values differ between `self` (from a recipe) and `locked`.
    pub fn differences(&self, locked: &Self) -> Vec<InputDifference> {
        let mut keys: Vec<&String> = self.0.keys().chain(locked.0.keys()).collect();
        keys.sort();
        keys.dedup();
        keys.into_iter()
            .filter(|key| self.0.get(*key) != locked.0.get(*key))
            .map(|key| InputDifference {
                key: key.clone(),
                recipe: self.0.get(key).cloned(),
                lock: locked.0.get(key).cloned(),
            })
            .collect()
    }

    /// Whether `locked` needs no change other than different versions of upstream's etcd.
    pub fn differs_only_in_etcd(&self, locked: &Self) -> bool {
        self.differences(locked).iter().all(|it| {
            let values = [it.recipe.as_deref(), it.lock.as_deref()];
            // A node's entries exist only while it differs from the first node.
            let is_of_node = it.key.starts_with("node.")
                && (it.key.ends_with(".etcd.version") || it.key.ends_with(".etcd.source"))
                && !values.contains(&Some(EtcdSource::Debian.as_str()));
            is_of_node || it.key == "etcd.version" && !values.contains(&None)
        })
    }

    /// Iterates over the keys and values, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
    }
}
