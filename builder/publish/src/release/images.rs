//! Writes and describes a release's images.

use super::error::ReleaseError;
use super::staging::{FilePermissions, StagingDir};
use imgbuild_attest::manifest::{ImageRecord, Packing};
use imgbuild_attest::{FileRecord, ReleasePath};
use imgbuild_base::event::Unit;
use imgbuild_base::{Digest, Events, Hashed};
use imgbuild_formats::bmap;
use imgbuild_formats::compress::{self, Codec};
use imgbuild_formats::disk::DiskImage;
use imgbuild_formats::source::hash_source;
use imgbuild_media::description;
use imgbuild_recipe::resolved::Machine;
use rayon::prelude::*;
use std::collections::BTreeMap;
use std::io::{self, Write as _};

/// An image to include in a release.
pub(super) struct PlannedImage<'a> {
    /// File name without the format extension.
    pub(super) stem: String,
    pub(super) nodes: Vec<String>,
    /// Set if it is not the machine of the recipe's `[image]`.
    pub(super) machine: Option<Machine>,
    pub(super) access: FilePermissions,
    pub(super) disk: &'a DiskImage,
}

/// Writes the images and their block maps.
pub(super) fn write(
    images: &[PlannedImage<'_>],
    packing: Packing,
    staging: &StagingDir,
    events: &Events,
) -> Result<Vec<ImageRecord>, ReleaseError> {
    let disks: Vec<&DiskImage> = images.iter().map(|image| image.disk).collect();
    let digests = hash_disks(&disks, events)?;
    let files = write_image_files(images, &digests, packing, staging, events)?;
    let maps = bmap::maps(&disks);
    images
        .par_iter()
        .zip(files)
        .zip(maps)
        .zip(digests)
        .map(|(((image, file), map), digest)| {
            let path = staging.locate(&format!("{}.img.bmap", image.stem))?;
            // The block map reveals information about blocks that contain keys, though not the keys
            // themselves.
            let mut out = staging.create_file(&path, image.access)?;
            out.write_all(map.as_bytes())?;
            out.sync_data()?;
            let block_map = FileRecord {
                path,
                size: map.len() as u64,
                sha256: Digest::of(map.as_bytes()),
            };
            Ok(ImageRecord {
                file,
                packing,
                block_map,
                templates: BTreeMap::new(),
                nodes: image.nodes.clone(),
                board: image.machine.map(|machine| machine.board.to_string()),
                arch: image.machine.map(|machine| machine.arch),
                secret: image.access == FilePermissions::Private,
                disk: description::describe(image.disk, digest).map_err(|source| {
                    ReleaseError::Describe {
                        stem: image.stem.clone(),
                        source,
                    }
                })?,
            })
        })
        .collect()
}

/// The manifest's digests cover the empty space, so this is the only step that takes longer for a larger disk.
fn hash_disks(disks: &[&DiskImage], events: &Events) -> io::Result<Vec<Digest>> {
    let total = disks.iter().map(|disk| disk.size().get()).sum();
    let task = events.start("hashing the whole disks", Some(total), Unit::Bytes);
    let digests = disks
        .par_iter()
        .map(|disk| hash_source(disk, |count| task.advance(count)))
        .collect::<io::Result<_>>()?;
    task.done();
    Ok(digests)
}

fn write_image_files(
    images: &[PlannedImage<'_>],
    digests: &[Digest],
    packing: Packing,
    staging: &StagingDir,
    events: &Events,
) -> Result<Vec<FileRecord>, ReleaseError> {
    let disks: Vec<&DiskImage> = images.iter().map(|image| image.disk).collect();
    let mut paths: Vec<ReleasePath> = Vec::with_capacity(images.len());
    let mut files = Vec::with_capacity(images.len());
    for image in images {
        let path = staging.locate(&format!("{}{}", image.stem, packing.suffix()))?;
        files.push(staging.create_file(&path, image.access)?);
        paths.push(path);
    }
    let total = disks.iter().map(|disk| disk.size().get()).sum();
    let task = events.start("writing images", Some(total), Unit::Bytes);
    let codec = match packing {
        Packing::Zstd => Some(Codec::Zstd),
        Packing::Xz => Some(Codec::Xz),
        Packing::Raw => None,
    };
    let written: io::Result<Vec<(Digest, u64)>> = match codec {
        Some(codec) => {
            let mut writers: Vec<_> = files.iter().map(Hashed::new).collect();
            compress::write(codec, &disks, &mut writers, |count| task.advance(count))
                .map(|()| writers.into_iter().map(Hashed::finish).collect())
        }
        None => files
            .par_iter()
            .zip(disks)
            .zip(digests)
            .map(|((file, disk), digest)| {
                disk.write_sparse(file)?;
                task.advance(disk.size().get());
                Ok((*digest, disk.size().get()))
            })
            .collect(),
    };
    let written = written?;
    files.par_iter().try_for_each(|file| file.sync_data())?;
    task.done();
    Ok(paths
        .into_iter()
        .zip(written)
        .map(|(path, (sha256, size))| FileRecord { path, size, sha256 })
        .collect())
}
