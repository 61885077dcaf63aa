//! Compresses all nodes' images in one pass, so that shared content is compressed only once.

use super::target::{self, OutputFile};
use crate::built::BuiltImage;
use crate::graph::StepName;
use crate::images::node_disk::{NodeDisk, read_disks};
use crate::output::{OutDir, PendingFile};
use crate::project::request::BuildRequest;
use crate::realise::timing::run_timed;
use crate::steps::node;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Digest, Hashed};
use imgbuild_formats::compress::{self, Codec};
use imgbuild_formats::disk::DiskImage;
use imgbuild_recipe::resolved::ImageFormat;
use rayon::prelude::*;
use std::io;

/// Writes the images compressed with `codec`, unless they are up to date.
pub(super) fn write(
    request: &BuildRequest,
    format: ImageFormat,
    codec: Codec,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let targets: Vec<OutputFile<'_>> = disks
        .iter()
        .map(|one| {
            let key = one.key_of(format, &codec.version());
            OutputFile::of(request, out, format, one.node, key)
        })
        .collect();
    let mut missing: Vec<&NodeDisk<'_>> = Vec::new();
    let mut files: Vec<(&str, PendingFile)> = Vec::new();
    for (target, one) in targets.iter().zip(disks) {
        if target.is_missing() {
            missing.push(one);
            files.push((&target.name, out.begin_file(&target.name)?));
        }
    }
    let images: Vec<&DiskImage> = read_disks(&missing)?
        .into_iter()
        .map(|disk| &disk.image)
        .collect();
    let total = images.iter().map(|image| image.size().get()).sum();
    let what = format!("compressing images ({format})");
    let task = request.events.start(what, Some(total), Unit::Bytes);
    let mut writers: Vec<_> = files
        .iter()
        .map(|(_, one)| Hashed::new(one.file()))
        .collect();
    run_timed(
        &request.events,
        &StepName::new(node::DISK, format.as_str()),
        || compress::write(codec, &images, &mut writers, |count| task.advance(count)),
    )?;
    let digests: Vec<Digest> = writers.into_iter().map(|one| one.finish().0).collect();
    files
        .into_par_iter()
        .map(|(name, file)| out.finish_file(name, file))
        .collect::<io::Result<()>>()?;
    task.done();
    target::finish_all(targets, digests, out)
}
