//! Nodes' disks as files: raw images, sparse, hashed while they are written.

use super::target::{self, OutputFile};
use crate::built::BuiltImage;
use crate::images::layout::Disk;
use crate::images::node_disk::{NodeDisk, block_maps, read_disks};
use crate::output::OutDir;
use crate::output::disk_space;
use crate::plan::StepName;
use crate::project::request::Request;
use crate::realise::timing::ran;
use crate::steps::node;
use imgbuild_base::event::{Task, Unit};
use imgbuild_base::{AnyError, ByteSize, Digest};
use imgbuild_formats::disk::{self, PrefixDigest};
use imgbuild_recipe::resolved::Format;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

/// An image to be written: its file, and what is on it.
type PendingImage<'a> = (&'a OutputFile<'a>, &'a Disk);

/// Writes the images, unless they are up to date.
pub(super) fn write(
    request: &Request,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let targets: Vec<OutputFile<'_>> = disks
        .iter()
        .map(|one| OutputFile::of(request, out, Format::Img, one.node, one.key))
        .collect();
    let missing = targets.iter().zip(disks);
    let missing = missing.filter(|(target, _)| target.is_missing());
    let (files, sources): (Vec<&OutputFile<'_>>, Vec<_>) = missing.unzip();
    let missing: Vec<PendingImage<'_>> = files.into_iter().zip(read_disks(&sources)?).collect();
    let task = request
        .events
        .start("writing images", Some(missing.len() as u64), Unit::Items);
    let written = std::thread::scope(|scope| {
        // These are needed next, and processors are idle while the disk works.
        scope.spawn(|| block_maps(&sources));
        write_and_digest(request, &missing, out, &task)
    });
    let (digests, head) = written.map_err(|error| {
        let needed = ByteSize::bytes(missing.iter().map(content).sum());
        disk_space::explained(error, out.path(), Some(needed))
    })?;
    task.done();
    out.remember_head(head);
    let mut images = target::all_done(targets, digests, out)?;
    for (image, one) in images.iter_mut().zip(disks) {
        let count = || Ok::<_, AnyError>(one.disk()?.image.content().get());
        image.content = out.content(&image.name, count)?;
    }
    Ok(images)
}

/// How much an image takes on a disk that has holes.
fn content((_, disk): &PendingImage<'_>) -> u64 {
    disk.image.content().get()
}

/// Writes images and hashes them meanwhile. Each is on the disk, and moved into place, when
/// this returns; threads of their own write, because they wait for the disk at the end of each.
fn write_and_digest(
    request: &Request,
    images: &[PendingImage<'_>],
    out: &OutDir,
    task: &Task,
) -> Result<(Vec<Digest>, Option<PrefixDigest>), AnyError> {
    let next = AtomicUsize::new(0);
    let write = || {
        while let Some((target, disk)) = images.get(next.fetch_add(1, Ordering::Relaxed)) {
            let written = target.timed(&request.events, || {
                out.write(&target.name, |file| disk.image.write_sparse(file))
            });
            if written.is_err() {
                // The others need not begin.
                next.store(images.len(), Ordering::Relaxed);
                return written;
            }
            task.advance(1);
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let writers: Vec<_> = (0..images.len().min(2 * request.resources.jobs.get()))
            .map(|_| scope.spawn(write))
            .collect();
        let disks: Vec<_> = images
            .iter()
            .map(|(_, disk)| (&disk.image, disk.own))
            .collect();
        let began = Instant::now();
        let hashed = disk::digests(&disks, out.head());
        if !disks.is_empty() {
            ran(&request.events, &StepName::new(node::DISK, "sums"), began);
        }
        for writer in writers {
            match writer.join() {
                Ok(written) => written?,
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
        Ok(hashed)
    })
}
