//! Reads files, packages and accounts from a layer, to compare it with one that a node runs.

use super::node_disk::NodeSystem;
use crate::resources::Resources;
use bytes::Bytes;
use imgbuild_base::{Digest, Kind, Tree, TreePath};
use imgbuild_debian::control;
use imgbuild_formats::squashfs::{self, ReadLimits};
use imgbuild_store::ExpectedObject;
use std::collections::BTreeMap;

const DPKG_STATUS: &str = "var/lib/dpkg/status";

/// Returns the layer with this digest, if it was built with this store and is still in it.
pub fn read_from_store(resources: &Resources, digest: Digest) -> Option<Bytes> {
    let expected = ExpectedObject {
        digest,
        len: None,
        what: "a layer that a node runs",
    };
    let object = resources.store.read(&expected).ok()??;
    Some(object.bytes().clone())
}

/// Returns the `wanted` files of a layer, or `None` if it cannot be read.
pub fn read_files(layer: &[u8], wanted: impl Fn(&TreePath) -> bool) -> Option<Tree> {
    squashfs::read_where(&layer, &ReadLimits::GENEROUS, |path, _| wanted(path)).ok()
}

/// Returns the digests of the `wanted` regular files, as a node that has booted `system` sees them.
pub fn file_digests(
    system: &NodeSystem,
    wanted: impl Fn(&TreePath) -> bool,
) -> BTreeMap<TreePath, Digest> {
    let shared = system.layers.iter().rev().skip(1).rev();
    let shared: Option<Vec<Tree>> = shared
        .map(|layer| read_files(layer.body.bytes(), &wanted))
        .collect();
    let layers = shared.iter().flatten().chain([&system.own]);
    let mut digests = BTreeMap::new();
    for (path, entry) in layers.flat_map(Tree::iter) {
        match &entry.kind {
            Kind::File(body) if wanted(path) => digests.insert(path.clone(), body.digest()),
            _ => digests.remove(path),
        };
    }
    digests
}

/// Returns the versions of a base layer's packages, by name.
pub fn package_versions(layer: &[u8]) -> Option<BTreeMap<String, String>> {
    let tree = read_files(layer, |path| path.as_str() == DPKG_STATUS)?;
    let status = control::text(tree.file(DPKG_STATUS)?).ok()?;
    control::stanzas(status)
        .map(|stanza| {
            let stanza = stanza.ok()?;
            Some((
                stanza.get("Package")?.to_owned(),
                stanza.get("Version")?.to_owned(),
            ))
        })
        .collect()
}
