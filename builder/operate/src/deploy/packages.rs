//! Lists the packages that a deploy adds, removes or changes on a node.

use crate::node::{FileRole, Generation, NodeError, RemoteNode};
use crate::stage::{PackageChange, PackageChangeKind};
use bytes::Bytes;
use imgbuild_base::{Digest, EtcdNote, Events};
use imgbuild_engine::images::layer_contents;
use imgbuild_engine::images::node_disk::NodeSystem;
use std::collections::{BTreeMap, BTreeSet};

/// Versions by package name.
pub(crate) type PackageVersions = BTreeMap<String, String>;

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
    pub(super) events: &'a Events,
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
            let (old, new) = (
                self.package_versions(old_base)?,
                self.package_versions(new_base)?,
            );
            changes.extend(diff_versions(&old, &new));
        }
        changes.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(changes)
    }

    fn package_versions(&self, base: &ComparedLayer<'_>) -> Result<PackageVersions, NodeError> {
        match *base {
            ComparedLayer::Built(_, bytes) => {
                Ok(layer_contents::package_versions(bytes).unwrap_or_default())
            }
            ComparedLayer::OnNode(_, path) => self.node.packages(path),
        }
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
                ComparedLayer::OnNode(_, path) => self.node.etcd_origin(path)?.map(Bytes::from),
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
}

pub(crate) fn diff_versions(old: &PackageVersions, new: &PackageVersions) -> Vec<PackageChange> {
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
