//! Lists the packages that a deploy adds, removes or changes on a node.

use crate::node::{FileRole, Generation, NodeError, NodeState, RemoteNode};
use crate::stage::{PackageChange, PackageChangeKind};
use bytes::Bytes;
use imgbuild_base::{Digest, EtcdNote, Events, Kind};
use imgbuild_engine::images::layer_contents;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::resources::Resources;
use std::collections::{BTreeMap, BTreeSet};

/// Versions by package name.
type PackageVersions = BTreeMap<String, String>;

/// The directory with a list of files for each package.
const FILE_LISTS: &str = "var/lib/dpkg/info/";

/// A shared layer, in this process's memory or on the node.
pub(super) enum ComparedLayer<'a> {
    Built(Digest, &'a Bytes),
    OnNode(Digest, &'a str),
}

impl<'a> ComparedLayer<'a> {
    pub(super) fn from_system(system: &'a NodeSystem) -> Vec<Self> {
        let shared = system
            .layers
            .split_last()
            .map_or(&[][..], |(_, shared)| shared);
        shared
            .iter()
            .map(|layer| Self::Built(layer.body.digest(), layer.body.bytes()))
            .collect()
    }

    pub(super) fn from_generation(generation: &'a Generation) -> Vec<Self> {
        let (shared, _) = generation.split_shared();
        shared
            .iter()
            .filter(|(role, ..)| *role == FileRole::Layer)
            .map(|(_, digest, path)| Self::OnNode(*digest, path))
            .collect()
    }

    const fn digest(&self) -> Digest {
        match self {
            Self::Built(digest, _) | Self::OnNode(digest, _) => *digest,
        }
    }
}

pub(super) struct PackageComparison<'a> {
    pub(super) node: &'a RemoteNode<'a>,
    pub(super) state: &'a NodeState,
    pub(super) resources: &'a Resources,
    pub(super) events: &'a Events,
    /// Whether an older node may hash its whole base layer, which takes minutes on a small board.
    pub(super) may_hash: bool,
}

impl PackageComparison<'_> {
    /// Compares two lists of shared layers, each beginning with the base layer.
    pub(super) fn between(
        &self,
        old: &[ComparedLayer<'_>],
        new: &[ComparedLayer<'_>],
    ) -> Result<Vec<PackageChange>, NodeError> {
        match self.compare_layers(old, new) {
            // The deploy may be what replaces the damaged layer.
            Err(error) if error.is_unmountable() => {
                self.events
                    .warn(format!("{error}, so its packages are not listed"));
                Ok(Vec::new())
            }
            changes => changes,
        }
    }

    fn compare_layers(
        &self,
        old: &[ComparedLayer<'_>],
        new: &[ComparedLayer<'_>],
    ) -> Result<Vec<PackageChange>, NodeError> {
        let (Some((old_base, old)), Some((new_base, new))) = (old.split_first(), new.split_first())
        else {
            return Ok(Vec::new());
        };
        let mut changes = diff_versions(
            &self.etcd_versions(old, new)?,
            &self.etcd_versions(new, old)?,
        );
        if old_base.digest() != new_base.digest() {
            changes.extend(
                match (
                    self.package_versions(old_base)?,
                    self.package_versions(new_base)?,
                ) {
                    (Some(old), Some(new)) => diff_versions(&old, &new),
                    _ => self.without_versions(old_base, new_base)?,
                },
            );
        }
        changes.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(changes)
    }

    fn package_versions(
        &self,
        base: &ComparedLayer<'_>,
    ) -> Result<Option<PackageVersions>, NodeError> {
        Ok(match *base {
            ComparedLayer::Built(_, bytes) => layer_contents::package_versions(bytes),
            ComparedLayer::OnNode(digest, path) => self.node.packages(path)?.or_else(|| {
                layer_contents::package_versions(&layer_contents::read_from_store(
                    self.resources,
                    digest,
                )?)
            }),
        })
    }

    /// Returns the version of the etcd in `layers`, unless its layer is also in `others`.
    fn etcd_versions(
        &self,
        layers: &[ComparedLayer<'_>],
        others: &[ComparedLayer<'_>],
    ) -> Result<PackageVersions, NodeError> {
        for layer in layers {
            if others.iter().any(|other| other.digest() == layer.digest()) {
                continue;
            }
            let note = match *layer {
                ComparedLayer::Built(_, bytes) => {
                    layer_contents::read_files(bytes, |path| path.as_str() == EtcdNote::PATH)
                        .and_then(|tree| tree.file(EtcdNote::PATH).cloned())
                }
                ComparedLayer::OnNode(_, path) => {
                    self.node.etcd_origin(path, self.state)?.map(Bytes::from)
                }
            };
            let version = note.and_then(|note| {
                let note: EtcdNote = serde_json::from_slice(&note).ok()?;
                let upstream = note.upstream_version().map(|version| version.to_string());
                upstream.or_else(|| note.debian_version().map(str::to_owned))
            });
            if let Some(version) = version {
                return Ok([("etcd".to_owned(), version)].into());
            }
        }
        Ok(PackageVersions::new())
    }

    /// Compares with the base layer of an older agent, which reports only the checksums of files.
    fn without_versions(
        &self,
        old: &ComparedLayer<'_>,
        new: &ComparedLayer<'_>,
    ) -> Result<Vec<PackageChange>, NodeError> {
        let name = self.node.name;
        let why = format!(
            "{name} runs an older system that does not report versions, and the store lacks its base layer"
        );
        if let (ComparedLayer::OnNode(_, path), ComparedLayer::Built(_, bytes), true) =
            (old, new, self.may_hash)
        {
            self.events.note(format!("{why}: comparing files instead"));
            match self.node.layer_digests(path) {
                Err(error) if error.is_layer_in_use(self.state) => {}
                digests => return Ok(by_files(&digests?, bytes).unwrap_or_default()),
            }
        }
        self.events
            .note(format!("{why}: its packages are not listed"));
        Ok(Vec::new())
    }
}

fn diff_versions(old: &PackageVersions, new: &PackageVersions) -> Vec<PackageChange> {
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    names
        .into_iter()
        .filter_map(|name| {
            let (old, new) = (old.get(name).cloned(), new.get(name).cloned());
            let kind = match (&old, &new) {
                _ if old == new => return None,
                (None, _) => PackageChangeKind::Added,
                (_, None) => PackageChangeKind::Removed,
                _ => PackageChangeKind::Changed,
            };
            let name = name.clone();
            Some(PackageChange {
                name,
                kind,
                old,
                new,
            })
        })
        .collect()
}

/// Compares a base layer with the checksums of an old one. A package counts as changed if one of
/// its files in /usr differs; scripts edit those elsewhere.
fn by_files(old: &BTreeMap<String, String>, layer: &[u8]) -> Option<Vec<PackageChange>> {
    let package_of = |path: &str| {
        let file = path.strip_prefix(FILE_LISTS)?.strip_suffix(".list")?;
        file.split(':').next().map(str::to_owned)
    };
    let new = layer_contents::package_versions(layer)?;
    let tree = layer_contents::read_files(layer, |_| true)?;
    let differs = |path: &str| match (old.get(path), tree.at(path).map(|entry| &entry.kind)) {
        (Some(old), Some(Kind::File(body))) => *old != body.digest().to_string(),
        _ => false,
    };
    let changed: BTreeSet<String> = tree
        .iter()
        .filter_map(|(path, _)| {
            let name = package_of(path.as_str())?;
            let list = String::from_utf8_lossy(tree.file(path.as_str())?);
            let mut files = list.lines().filter_map(|line| line.strip_prefix('/'));
            files
                .any(|file| file.starts_with("usr/") && differs(file))
                .then_some(name)
        })
        .collect();
    // An empty version differs from every real one.
    let assumed = old.keys().filter_map(|path| package_of(path)).map(|name| {
        let same = new.get(&name).filter(|_| !changed.contains(&name));
        (name, same.cloned().unwrap_or_default())
    });
    let changes = diff_versions(&assumed.collect(), &new).into_iter();
    Some(
        changes
            .map(|change| PackageChange {
                old: None,
                ..change
            })
            .collect(),
    )
}
