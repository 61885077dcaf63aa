//! Writes node disks in hypervisor formats, and the configuration disks for clones of a template.

use super::target::{self, OutputFile};
use crate::built::BuiltImage;
use crate::images::layout;
use crate::images::node_disk::{NodeDisk, disks_for_format, read_disks};
use crate::images::virtual_disk::{VirtualDisk, WriterError};
use crate::output::OutDir;
use crate::project::request::BuildRequest;
use crate::threads;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Digest, Failure};
use imgbuild_formats::boot_partition::VM_COMMAND_LINE;
use imgbuild_formats::config_disk;
use imgbuild_formats::disk::DiskImage;
use imgbuild_formats::source::FileSource;
use imgbuild_recipe::resolved::ImageFormat;

/// Several files are written at once, because hashing and syncing one use a single thread.
const CONCURRENT_FILES: usize = 4;

/// The revision of the writers. Changing it causes existing files to be rewritten.
const VERSION: &str = "3";

/// Writes the nodes' disks in a format of [`VirtualDisk`], unless they are up to date.
pub(super) fn write(
    request: &BuildRequest,
    format: ImageFormat,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let write = |one: &NodeDisk<'_>, _: &DiskImage, file: &fs_err::File| {
        let disk = VirtualDisk {
            shared: &one.shared,
            node_layer: Some(one.layer()?),
            machine: one.node.name.as_str(),
            file_name: &request.names.file_name(&one.node.name, format),
        };
        disk.write(format, file)
    };
    let mut images = write_each::<WriterError>(request, format, VERSION, disks, out, write)?;
    if format == ImageFormat::Vhd {
        for (image, one) in images.iter_mut().zip(disks_for_format(disks, format)) {
            let count = || Ok::<_, AnyError>(one.disk()?.image.content().get());
            image.content = out.allocated_size(&image.name, count)?;
        }
    }
    Ok(images)
}

/// Writes the nodes' configuration disks, unless they are up to date.
pub(super) fn write_config_disks(
    request: &BuildRequest,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let write = |one: &NodeDisk<'_>, _: &DiskImage, file: &fs_err::File| {
        let names = one.shared.layers.iter().map(|layer| layer.name.as_str());
        let command_line = one.boot_files()?.file(VM_COMMAND_LINE);
        let command_line = command_line.ok_or("the system has no kernel command line")?;
        let (system, layer) = (
            config_disk::identify_system(names, command_line),
            one.layer()?,
        );
        if !layout::fits_template(one.shared.options(), one.shared.content()?, layer)? {
            let error = "the node's files do not fit on the boot partition of the template: \
                         raise `image.boot_reserve`, or make its large files public";
            return Err(error.into());
        }
        Ok(config_disk::lay_out(system, &layer.name, &layer.body)?.write_sparse(file)?)
    };
    write_each::<WriterError>(request, ImageFormat::ConfigDisk, VERSION, disks, out, write)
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
    WriterError: From<E>,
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
    WriterError: From<E>,
{
    let pending = out.begin_file(name)?;
    write(pending.file()).map_err(|error| {
        let error = Failure::Storage.error(error);
        error.while_doing(format!("writing {name}"))
    })?;
    let digest = FileSource::hash(pending.file())?;
    out.finish_file(name, pending)?;
    Ok(digest)
}
