//! Writes node disks in hypervisor formats, directly from the layers.
//!
//! Each writer uses all CPUs and keeps only its current data in memory.

use super::target::{self, OutputFile};
use crate::built::BuiltImage;
use crate::images::assembly::Assembly;
use crate::images::node_disk::{NodeDisk, disks_for_format, hash_disks, read_disks};
use crate::output::OutDir;
use crate::project::request::BuildRequest;
use crate::threads;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Digest, Failure, Hasher};
use imgbuild_formats::disk::DiskImage;
use imgbuild_formats::gpt::Guid;
use imgbuild_formats::ova::{self, Appliance, OvfFirmware};
use imgbuild_formats::vmdk::{self, ContentId};
use imgbuild_formats::{FileName, gce, qcow2, vhd, vhdx};
use imgbuild_recipe::resolved::ImageFormat;
use std::error::Error;
use std::io::{self, BufReader, Seek as _, SeekFrom};
use std::num::{NonZeroU16, NonZeroU32};

/// Several files are written at once, because hashing and syncing one use a single thread.
const CONCURRENT_FILES: usize = 4;

/// An error from one of the hypervisor format writers.
type HypervisorFormatError = Box<dyn Error + Send + Sync>;

/// Writes standalone qcow2 images, unless they are up to date.
pub(super) fn write_qcow2(
    request: &BuildRequest,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let write =
        |_: &NodeDisk<'_>, disk: &DiskImage, mut file: &fs_err::File| qcow2::write(disk, &mut file);
    write_each(request, ImageFormat::Qcow2, "deflate, 2", disks, out, write)
}

/// Writes VMDK images, unless they are up to date.
pub(super) fn write_vmdk(
    request: &BuildRequest,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let write = |one: &NodeDisk<'_>, disk: &DiskImage, mut file: &fs_err::File| {
        let content = ContentId::derived(one.digest()?);
        let name: FileName = request
            .names
            .file_name(&one.node.name, ImageFormat::Vmdk)
            .parse()?;
        Ok::<_, HypervisorFormatError>(vmdk::write(disk, &name, content, &mut file)?)
    };
    write_each(request, ImageFormat::Vmdk, "1", disks, out, write)
}

/// Writes VHD images, unless they are up to date.
pub(super) fn write_vhd(
    assembly: &Assembly<'_>,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let made = assembly.plan().epoch;
    let write = |one: &NodeDisk<'_>, disk: &DiskImage, mut file: &fs_err::File| {
        let id = Guid::derived("vhd", one.digest()?);
        Ok::<_, HypervisorFormatError>(vhd::write(disk, id, made, &mut file)?)
    };
    let mut images = write_each(assembly.request(), ImageFormat::Vhd, "1", disks, out, write)?;
    for (image, one) in images
        .iter_mut()
        .zip(disks_for_format(disks, ImageFormat::Vhd))
    {
        let count = || Ok::<_, AnyError>(one.disk()?.image.content().get());
        image.content = out.allocated_size(&image.name, count)?;
    }
    Ok(images)
}

/// Writes VHDX images, unless they are up to date.
pub(super) fn write_vhdx(
    request: &BuildRequest,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let write = |one: &NodeDisk<'_>, disk: &DiskImage, mut file: &fs_err::File| {
        let id = Guid::derived("vhdx", one.digest()?);
        Ok::<_, HypervisorFormatError>(vhdx::write(disk, id, &mut file)?)
    };
    write_each(request, ImageFormat::Vhdx, "1", disks, out, write)
}

/// Writes images for Google Cloud, unless they are up to date.
pub(super) fn write_gcp(
    assembly: &Assembly<'_>,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let made = assembly.plan().epoch;
    let write = |one: &NodeDisk<'_>, _: &DiskImage, mut file: &fs_err::File| {
        let disk = one.rounded_image(gce::rounded)?;
        Ok::<_, HypervisorFormatError>(gce::write(&disk, made, &mut file)?)
    };
    write_each(assembly.request(), ImageFormat::Gcp, "1", disks, out, write)
}

/// An appliance's CPU count and memory in MiB. The memory is twice the required amount.
const CPUS: NonZeroU16 = NonZeroU16::MIN;
const MEMORY: NonZeroU32 = NonZeroU32::new(512).expect("512 is not zero");

/// Writes appliances, unless they are up to date.
pub(super) fn write_ova(
    assembly: &Assembly<'_>,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let made = assembly.plan().epoch;
    let write = |one: &NodeDisk<'_>, disk: &DiskImage, mut file: &fs_err::File| {
        let appliance = Appliance {
            name: one.node.name.as_str().parse()?,
            cpus: CPUS,
            memory_mib: MEMORY,
            firmware: OvfFirmware::Efi,
            disk: one.digest()?,
            made,
        };
        Ok::<_, HypervisorFormatError>(ova::write(disk, &appliance, &mut file)?)
    };
    write_each(assembly.request(), ImageFormat::Ova, "2", disks, out, write)
}

/// Writes each disk that `format` fits with `write`, unless its file is up to date. `version`
/// identifies the writer's output format.
pub(super) fn write_each<E>(
    request: &BuildRequest,
    format: ImageFormat,
    version: &str,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
    write: impl Fn(&NodeDisk<'_>, &DiskImage, &fs_err::File) -> Result<(), E> + Sync,
) -> Result<Vec<BuiltImage>, AnyError>
where
    HypervisorFormatError: From<E>,
{
    let disks = disks_for_format(disks, format);
    let targets: Vec<OutputFile<'_>> = disks
        .iter()
        .map(|one| OutputFile::of(request, out, format, one.node, one.key_of(format, version)))
        .collect();
    let missing: Vec<_> = targets
        .iter()
        .zip(disks)
        .filter(|(target, _)| target.is_missing())
        .collect();
    let task = request.events.start(
        format!("writing images ({format})"),
        Some(missing.len() as u64),
        Unit::Items,
    );
    let read: Vec<&NodeDisk<'_>> = missing.iter().map(|(_, one)| *one).collect();
    // These formats derive their identifiers from the raw disk's digest.
    if matches!(
        format,
        ImageFormat::Vmdk | ImageFormat::Vhd | ImageFormat::Vhdx | ImageFormat::Ova
    ) {
        let head = hash_disks(&read, out.prefix_digest())?;
        out.record_prefix_digest(head);
    }
    let files: Vec<_> = missing.iter().zip(read_disks(&read)?).collect();
    let digests = threads::try_map(&files, CONCURRENT_FILES, |((target, one), disk)| {
        let write = |file: &fs_err::File| write(one, &disk.image, file);
        let digest = target.write_timed(&request.events, || write_file(out, &target.name, write));
        digest.inspect(|_| task.advance(1))
    })?;
    task.done();
    target::finish_all(targets, digests, out)
}

/// Writes a file with `write`, which may seek, and returns its digest.
pub(super) fn write_file<E>(
    out: &OutDir,
    name: &str,
    write: impl FnOnce(&fs_err::File) -> Result<(), E>,
) -> Result<Digest, AnyError>
where
    HypervisorFormatError: From<E>,
{
    let pending = out.begin_file(name)?;
    write(pending.file()).map_err(|error| {
        let error = Failure::Storage.error(error);
        error.while_doing(format!("writing {name}"))
    })?;
    let digest = hash_file(pending.file())?;
    out.finish_file(name, pending)?;
    Ok(digest)
}

fn hash_file(mut file: &fs_err::File) -> io::Result<Digest> {
    file.seek(SeekFrom::Start(0))?;
    let mut hasher = Hasher::new();
    io::copy(&mut BufReader::with_capacity(1 << 20, file), &mut hasher)?;
    Ok(hasher.finish())
}
