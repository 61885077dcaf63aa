//! Writes the layers as files under `layers/`, named as on a boot partition: one copy of each
//! shared layer, plus the node layers.

use super::target::{self, OutputFile};
use crate::built::BuiltImage;
use crate::images::assembly::Assembly;
use crate::images::layout::LayerFile;
use crate::images::node_disk::NodeDisk;
use crate::images::shared_layer::SharedLayer;
use crate::output::OutDir;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Digest, Hasher};
use imgbuild_recipe::resolved::ImageFormat;
use rayon::prelude::*;
use std::io::{self, Write as _};

pub(super) const DIRECTORY: &str = "layers/";
/// Output format version. Changing it causes existing layer files to be rewritten.
const VERSION: &str = "imgbuild layer 1";

/// A layer to be written.
enum LayerSource<'a> {
    Shared(&'a SharedLayer),
    Own(&'a NodeDisk<'a>),
}

/// Writes the shared layers and then the node layers, unless they are up to date.
pub(super) fn write(
    assembly: &Assembly<'_>,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let mut sources = Vec::new();
    let mut targets = Vec::new();
    let path = |name: &str| format!("{DIRECTORY}{name}");
    for (name, layer) in assembly.disk_layers() {
        let mut key = Hasher::new();
        key.field(VERSION).field(layer.digest.as_bytes());
        let key = key.finish();
        targets.push(OutputFile::new(
            out,
            ImageFormat::Layers,
            None,
            path(name),
            key,
        ));
        sources.push(LayerSource::Shared(layer));
    }
    for disk in disks {
        let key = disk.key_of(ImageFormat::Layers, VERSION);
        let (node, name) = (Some(disk.node), path(&disk.layer_name));
        targets.push(OutputFile::new(out, ImageFormat::Layers, node, name, key));
        sources.push(LayerSource::Own(disk));
    }
    let missing: Vec<_> = (targets.iter().zip(&sources))
        .filter(|(target, _)| target.is_missing())
        .collect();
    // Node layers are packed in parallel. Reading a shared one may rebuild it, which cannot be.
    (missing.par_iter()).try_for_each(|(_, source)| match source {
        LayerSource::Own(disk) => disk.layer().map(drop),
        LayerSource::Shared(_) => Ok(()),
    })?;
    let missing: Vec<(&OutputFile<'_>, LayerFile)> = missing
        .into_iter()
        .map(|(target, source)| match source {
            LayerSource::Shared(layer) => Ok((target, assembly.read_layer(layer)?)),
            LayerSource::Own(disk) => Ok((target, disk.layer()?.clone())),
        })
        .collect::<Result<_, AnyError>>()?;
    let events = &assembly.request().events;
    let task = events.start("writing layers", Some(missing.len() as u64), Unit::Items);
    let digests: Vec<Digest> = missing
        .into_par_iter()
        .map(|(target, layer)| {
            target.write_timed(events, || {
                out.write(&target.name, |mut file| file.write_all(layer.body.bytes()))
            })?;
            task.advance(1);
            Ok(layer.body.digest())
        })
        .collect::<io::Result<_>>()?;
    task.done();
    target::finish_all(targets, digests, out)
}
