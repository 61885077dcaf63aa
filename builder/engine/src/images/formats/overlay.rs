//! Overlay archives, which install a node on a machine with an existing operating system.
//!
//! An archive contains the etcd layer's files and a node-specific part
//! ([`imgbuild_cluster::overlay`]). The latter includes keys, so, like images, archives are built
//! in memory and written only to the output directory.

use super::target::{self, OutputFile};
use crate::built::BuiltImage;
use crate::graph::StepName;
use crate::images::archive;
use crate::images::assembly::Assembly;
use crate::images::layout::LayerFile;
use crate::images::shared_layer::SharedLayer;
use crate::output::OutDir;
use crate::realise::timing::run_timed;
use crate::steps::node;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Digest, Failure, Hasher, Tree};
use imgbuild_cluster::{Composer, overlay};
use imgbuild_etcd::container;
use imgbuild_formats::squashfs;
use imgbuild_pki::{ClusterSecret, KeyLabel};
use imgbuild_recipe::resolved::{ImageFormat, Node};
use rayon::prelude::*;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::{self, Write};

/// Output format version. Changing it causes existing archives to be regenerated.
const VERSION: &str = "imgbuild overlay 1";

/// Writes the archives of the selected nodes, unless they are up to date.
pub(super) fn write(
    assembly: &Assembly<'_>,
    composer: &Composer<'_>,
    secret: &ClusterSecret,
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let request = assembly.request();
    let overlays: Vec<(OutputFile<'_>, (&SharedLayer, Tree))> = request
        .nodes()
        .into_par_iter()
        .filter_map(Node::member)
        .map(|member| {
            let (node, tree) = (member.node, composer.build_overlay(member)?);
            let etcd = assembly.etcd_layer(&node.name)?;
            let key = archive_key(secret, etcd, composer.keyed_digest(&tree));
            Ok((
                OutputFile::of(request, out, ImageFormat::Overlay, node, key),
                (etcd, tree),
            ))
        })
        .collect::<Result<_, AnyError>>()?;
    let (targets, parts): (Vec<_>, Vec<_>) = overlays.into_iter().unzip();
    let missing: Vec<_> = targets
        .iter()
        .zip(&parts)
        .filter(|(target, _)| target.is_missing())
        .collect();
    let task = request
        .events
        .start("writing archives", Some(missing.len() as u64), Unit::Items);
    let mut shared: BTreeMap<Digest, Vec<u8>> = BTreeMap::new();
    for (_, (etcd, _)) in &missing {
        if let Entry::Vacant(place) = shared.entry(etcd.digest) {
            let layer = assembly.read_layer(etcd)?;
            let step = StepName::new(node::OVERLAY, "etcd");
            place.insert(run_timed(&request.events, &step, || etcd_part(&layer))?);
        }
    }
    let written: Vec<Digest> = missing
        .par_iter()
        .map(|(target, (etcd, tree))| {
            let digest = target.write_timed(&request.events, || {
                let own = archive::last_part(tree).map_err(archive_error)?;
                let bytes = [&shared[&etcd.digest][..], &own].concat();
                out.write(&target.name, |mut file| file.write_all(&bytes))?;
                Ok::<_, AnyError>(Digest::of(&bytes))
            })?;
            task.advance(1);
            Ok(digest)
        })
        .collect::<Result<_, AnyError>>()?;
    task.done();
    target::finish_all(targets, written, out)
}

/// Wraps the error for a tree that cannot be archived.
fn archive_error(error: io::Error) -> AnyError {
    Failure::Other.error(error)
}

/// Builds the part shared by all archives that use this etcd layer.
fn etcd_part(etcd: &LayerFile) -> Result<Vec<u8>, AnyError> {
    let mut tree =
        squashfs::read(etcd.body.bytes()).map_err(|error| Failure::Storage.error(error))?;
    // With an overlay, etcd runs as a systemd unit rather than in a container.
    tree.retain(|path, _| !path.is_within(container::STORE_HOME));
    overlay::omit_common_files(&mut tree);
    archive::compress_part(&tree).map_err(archive_error)
}

/// Returns a digest of an archive's inputs, keyed with the cluster secret.
fn archive_key(secret: &ClusterSecret, etcd: &SharedLayer, seal: Digest) -> Digest {
    let mut hasher = Hasher::new();
    hasher
        .field(VERSION)
        .field(etcd.digest.as_bytes())
        .field(seal.as_bytes());
    secret.keyed_digest(&KeyLabel::new(["overlay"]), hasher.finish().as_bytes())
}
