//! Checks the contents of each image against the manifest.

use super::files::ReleaseFiles;
use super::problems::ProblemList;
use super::secure_boot;
use imgbuild_attest::Manifest;
use imgbuild_attest::manifest::{ImageRecord, Packing};
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, ByteSize, Events, Failure, with_causes};
use imgbuild_formats::bmap;
use imgbuild_formats::compress::Codec;
use imgbuild_formats::source::{Source, hash_source};
use imgbuild_formats::squashfs::{self, ReadLimits};
use imgbuild_media::description;
use imgbuild_media::medium::{self, Medium};
use imgbuild_recipe::resolved::ImageFormat;
use std::path::Path;

/// Checks each image in turn, then each layer. Fails if this machine cannot unpack an image.
pub(super) fn check(
    files: &ReleaseFiles,
    manifest: &Manifest,
    events: &Events,
    problems: &mut ProblemList,
) -> Result<(), AnyError> {
    let task = events.start(
        "opening images",
        Some(manifest.images.len() as u64),
        Unit::Items,
    );
    for image in &manifest.images {
        let path = &image.file.path;
        // Missing or modified files have already been reported.
        if let Some(file) = files.local_path(path) {
            let medium = match open_image(file, image) {
                Err(error) if error.class().failure == Failure::Storage => return Err(error),
                opened => opened,
            };
            match medium.and_then(|medium| check_image(&medium, image, files, manifest, events)) {
                Ok(lines) => lines.iter().for_each(|line| problems.add(line.clone())),
                Err(error) => problems.add(format!("{path}: {}", with_causes(&*error))),
            }
        }
        let template = image.templates.get(ImageFormat::Qcow2.as_str());
        if let Some(path) = template.map(|template| &template.path)
            && let Some(file) = files.local_path(path)
        {
            let lines = check_qcow2(file, image).unwrap_or_else(|error| vec![with_causes(&*error)]);
            for line in lines {
                problems.add(format!("{path}: {line}"));
            }
        }
        task.advance(1);
    }
    task.done();
    for layer in &manifest.layers {
        if let Some(file) = files.local_path(&layer.path)
            && let Err(error) = check_layer(file)
        {
            problems.add(format!("{}: {}", layer.path, with_causes(&*error)));
        }
    }
    Ok(())
}

/// Returns the differences between the partitions and files of a template and those of its image.
fn check_qcow2(file: &Path, image: &ImageRecord) -> Result<Vec<String>, AnyError> {
    let medium = Medium::open_any(file, ByteSize::bytes(image.disk.size))?;
    let found = description::describe(&medium, image.disk.sha256)?;
    Ok(description::differences(&image.disk, &found))
}

/// Checks every block of a layer, which may be too large to hold in memory.
fn check_layer(file: &Path) -> Result<(), AnyError> {
    let layer = Medium::open_raw(file)?;
    let limits = ReadLimits::GENEROUS.scaled_to(layer.size());
    squashfs::check(&layer, &limits).map_err(|error| Failure::Verify.error(error))
}

/// Returns the problems found in an image's disk and block map.
fn check_image(
    medium: &Medium,
    image: &ImageRecord,
    files: &ReleaseFiles,
    manifest: &Manifest,
    events: &Events,
) -> Result<Vec<String>, AnyError> {
    let path = &image.file.path;
    // A raw file is the disk, and has already been found to match its checksum.
    let digest = match files
        .sums()
        .get(path)
        .filter(|_| image.packing == Packing::Raw)
    {
        Some(digest) => digest,
        None => {
            let what = format!("hashing the whole disk of {path}");
            let task = events.start(what, Some(medium.size().get()), Unit::Bytes);
            let digest = hash_source(medium, |count| task.advance(count))?;
            task.done();
            digest
        }
    };
    let found = description::describe(medium, digest)?;
    let mut lines: Vec<String> = description::differences(&image.disk, &found)
        .iter()
        .chain(&secure_boot::check(medium, manifest)?)
        .map(|line| format!("{path}: {line}"))
        .collect();
    // A missing or modified block map has already been reported.
    let map = &image.block_map.path;
    if let Some(bytes) = files.read(map)
        && let Err(error) = bmap::check(&String::from_utf8_lossy(&bytes), medium)
    {
        lines.push(format!("{map}, the block map of {path}: {error}"));
    }
    Ok(lines)
}

/// Opens an image file. Fails if it decompresses to more than the size in the manifest.
fn open_image(file: &Path, image: &ImageRecord) -> Result<Medium, AnyError> {
    let expected = image.packing;
    let found = match medium::detect_codec(file)? {
        None => Packing::Raw,
        Some(Codec::Zstd) => Packing::Zstd,
        Some(Codec::Xz) => Packing::Xz,
    };
    if found == expected {
        Ok(Medium::open(file, ByteSize::bytes(image.disk.size))?)
    } else {
        Err(Failure::Verify.error(format!(
            "it is compressed with {found:?}, expected {expected:?}"
        )))
    }
}
