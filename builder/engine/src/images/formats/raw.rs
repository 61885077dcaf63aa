//! Writes node disks as sparse raw images, hashing them at the same time.

use super::target::{self, OutputFile};
use crate::built::BuiltImage;
use crate::graph::StepName;
use crate::images::layout::DiskLayout;
use crate::images::node_disk::{NodeDisk, block_maps, hash_disks, read_disks};
use crate::output::OutDir;
use crate::output::disk_space;
use crate::project::request::BuildRequest;
use crate::realise::timing::report_finished;
use crate::steps::node;
use crate::threads;
use imgbuild_base::event::{Task, Unit};
use imgbuild_base::{AnyError, ByteSize};
use imgbuild_formats::disk::PrefixDigest;
use imgbuild_recipe::resolved::ImageFormat;
use std::time::Instant;

/// An output file and the disk to write to it.
type PendingImage<'a> = (&'a OutputFile<'a>, &'a DiskLayout);

/// Writes the images, unless they are up to date.
pub(super) fn write(
    request: &BuildRequest,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let targets: Vec<OutputFile<'_>> = disks
        .iter()
        .map(|one| OutputFile::of(request, out, ImageFormat::Img, one.node, one.key))
        .collect();
    let missing = targets
        .iter()
        .zip(disks)
        .filter(|(target, _)| target.is_missing());
    let (files, sources): (Vec<&OutputFile<'_>>, Vec<_>) = missing.unzip();
    let missing: Vec<PendingImage<'_>> = files.into_iter().zip(read_disks(&sources)?).collect();
    let task = request
        .events
        .start("writing images", Some(missing.len() as u64), Unit::Items);
    let (written, maps) = std::thread::scope(|scope| {
        // Block maps are needed next, so compute them while the CPUs wait for I/O.
        let maps = scope.spawn(|| block_maps(&sources, out.ranges()));
        let written = write_and_digest(request, &missing, &sources, out, &task);
        (written, maps.join())
    });
    let head = written.map_err(|error| {
        let needed = ByteSize::bytes(missing.iter().map(allocated_size).sum());
        disk_space::explain_full_disk(error, out.path(), Some(needed))
    })?;
    task.done();
    out.record_prefix_digest(head);
    let (_, ranges) = maps.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
    out.record_ranges(ranges);
    let digests: Vec<_> = sources
        .iter()
        .map(|one| one.digest())
        .collect::<Result<_, _>>()?;
    let mut images = target::finish_all(targets, digests, out)?;
    for (image, one) in images.iter_mut().zip(disks) {
        let count = || Ok::<_, AnyError>(one.disk()?.image.content().get());
        image.content = out.allocated_size(&image.name, count)?;
    }
    Ok(images)
}

/// Returns an image's allocated size on a file system that supports sparse files.
fn allocated_size((_, disk): &PendingImage<'_>) -> u64 {
    disk.image.content().get()
}

/// Writes and hashes images concurrently. On return, every image has been synced and moved into
/// place. Writes use dedicated threads because each one ends with a blocking sync.
fn write_and_digest(
    request: &BuildRequest,
    images: &[PendingImage<'_>],
    disks: &[&NodeDisk<'_>],
    out: &OutDir,
    task: &Task,
) -> Result<Option<PrefixDigest>, AnyError> {
    let write = |(target, disk): &PendingImage<'_>| {
        let write = || out.write(&target.name, |file| disk.image.write_sparse(file));
        let written = target.write_timed(&request.events, write);
        written.inspect(|()| task.advance(1))
    };
    let jobs = request.resources.jobs.get();
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| threads::try_map(images, 2 * jobs, write));
        let began = Instant::now();
        let hashed = hash_disks(disks, out.prefix_digest());
        if !disks.is_empty() {
            report_finished(&request.events, &StepName::new(node::DISK, "sums"), began);
        }
        writer
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        hashed
    })
}
