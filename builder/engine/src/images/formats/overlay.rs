//! Overlay archives: a node for a machine that has an operating system already.
//!
//! An archive has the etcd layer's files and the node's own part
//! ([`imgbuild_cluster::overlay`]), of which the second holds keys: like images, archives are
//! made in memory and written to the output directory only.

use super::target::{self, OutputFile};
use crate::built::BuiltImage;
use crate::graph::StepName;
use crate::images::archive;
use crate::images::assembly::Assembly;
use crate::images::layout::LayerFile;
use crate::output::OutDir;
use crate::realise::SharedLayer;
use crate::realise::timing::timed;
use crate::steps::node;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Digest, Failure, Hasher, Tree};
use imgbuild_cluster::{Composer, overlay};
use imgbuild_etcd::container;
use imgbuild_formats::squashfs;
use imgbuild_pki::{ClusterSecret, KeyLabel};
use imgbuild_recipe::resolved::{Format, Node};
use rayon::prelude::*;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::{self, Write};

/// The version of what is written: an archive of another version is made again.
const VERSION: &str = "imgbuild overlay 1";

/// Writes the archives of the nodes wanted, unless they are up to date.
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
            let (node, tree) = (member.node, composer.overlay(member)?);
            let etcd = assembly.etcd_layer(&node.name)?;
            let key = key(secret, etcd, composer.seal(&tree));
            Ok((
                OutputFile::of(request, out, Format::Overlay, node, key),
                (etcd, tree),
            ))
        })
        .collect::<Result<_, AnyError>>()?;
    let (targets, parts): (Vec<_>, Vec<_>) = overlays.into_iter().unzip();
    let missing = targets.iter().zip(&parts);
    let missing: Vec<_> = missing.filter(|(target, _)| target.is_missing()).collect();
    let task = request
        .events
        .start("writing archives", Some(missing.len() as u64), Unit::Items);
    let mut shared: BTreeMap<Digest, Vec<u8>> = BTreeMap::new();
    for (_, (etcd, _)) in &missing {
        if let Entry::Vacant(place) = shared.entry(etcd.digest) {
            let layer = assembly.read(etcd)?;
            let step = StepName::new(node::OVERLAY, "etcd");
            place.insert(timed(&request.events, &step, || etcd_part(&layer))?);
        }
    }
    let written: Vec<Digest> = missing
        .par_iter()
        .map(|(target, (etcd, tree))| {
            let digest = target.timed(&request.events, || {
                let own = archive::last_part(tree).map_err(unfit)?;
                let bytes = [&shared[&etcd.digest][..], &own].concat();
                out.write(&target.name, |mut file| file.write_all(&bytes))?;
                Ok::<_, AnyError>(Digest::of(&bytes))
            })?;
            task.advance(1);
            Ok(digest)
        })
        .collect::<Result<_, AnyError>>()?;
    task.done();
    target::all_done(targets, written, out)
}

/// A tree that an archive cannot hold.
fn unfit(error: io::Error) -> AnyError {
    Failure::Other.error(error)
}

/// The part that archives with this layer share.
fn etcd_part(etcd: &LayerFile) -> Result<Vec<u8>, AnyError> {
    let tree = squashfs::read(etcd.body.bytes());
    let mut tree = tree.map_err(|error| Failure::Storage.error(error))?;
    // On such a machine a unit runs etcd, not a container.
    tree.retain(|path, _| !path.is_within(container::STORE_HOME));
    overlay::leave_out_common(&mut tree);
    archive::part(&tree).map_err(unfit)
}

/// What an archive is made from, as a digest that only the secret's holder can compute.
fn key(secret: &ClusterSecret, etcd: &SharedLayer, seal: Digest) -> Digest {
    let mut hasher = Hasher::new();
    hasher
        .field(VERSION)
        .field(etcd.digest.as_bytes())
        .field(seal.as_bytes());
    secret.keyed_digest(&KeyLabel::new(["overlay"]), hasher.finish().as_bytes())
}
