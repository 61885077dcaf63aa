//! Thin qcow2 images: shared content goes in one backing file, and each node's file holds only its
//! differences.
//!
//! The backing file has no node layer, so it contains no secrets. Changing it would corrupt the
//! node files that refer to it, so it is named after its content and never rewritten.

use super::hypervisor::{write_each, write_file};
use super::target::OutputFile;
use crate::built::BuiltImage;
use crate::images::assembly::Assembly;
use crate::images::layout::DiskLayout;
use crate::images::node_disk::NodeDisk;
use crate::images::shared_disk::SharedDisk;
use crate::output::OutDir;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Failure, Hasher};
use imgbuild_formats::{FileName, FileNameError, qcow2};
use imgbuild_recipe::resolved::ImageFormat;

/// File name prefix of backing files. It cannot clash with a node name, since host names have no
/// underscores.
pub(super) const BASE: &str = "shared_";
/// Output format version. Changing it causes existing files to be regenerated.
const VERSION: &str = "deflate, 2";

/// A shared disk and the name of its backing file.
struct BackingDisk<'a> {
    shared: &'a SharedDisk,
    disk: DiskLayout,
    name: FileName,
}

/// Writes the backing files and the node files, unless they are up to date.
pub(super) fn write(
    assembly: &Assembly<'_>,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let request = assembly.request();
    let bases: Vec<BackingDisk<'_>> = assembly
        .shared_disks()
        .iter()
        .filter(|disk| ImageFormat::Qcow2Thin.is_for(disk.machine()))
        .map(|disk| backing_disk(disk))
        .collect::<Result<_, _>>()?;
    let task = request.events.start(
        "writing shared images (qcow2)",
        Some(bases.len() as u64),
        Unit::Items,
    );
    let mut files = Vec::with_capacity(bases.len() + disks.len());
    for base in &bases {
        let name = base.name.as_str().to_owned();
        let target = OutputFile::new(out, ImageFormat::Qcow2Thin, None, name, base.shared.key);
        let image = &base.disk.image;
        let digest = if target.is_missing() {
            let write = |mut file: &fs_err::File| qcow2::write(image, &mut file);
            let write = || write_file(out, &target.name, write);
            Some(target.write_timed(&request.events, write)?)
        } else {
            None
        };
        files.push(target.finish(out, digest)?);
        task.advance(1);
    }
    task.done();
    let own = write_each(
        request,
        ImageFormat::Qcow2Thin,
        VERSION,
        disks,
        out,
        |one, disk, mut file| {
            let below = bases
                .iter()
                .find(|base| base.shared.nodes.contains(&one.node.name));
            match below {
                Some(base) => qcow2::write_thin(&base.disk.image, &base.name, disk, &mut file),
                // Unreachable, as every built node has a platform. Fall back to a standalone image.
                None => qcow2::write(disk, &mut file),
            }
        },
    )?;
    files.extend(own);
    Ok(files)
}

fn backing_disk(shared: &SharedDisk) -> Result<BackingDisk<'_>, AnyError> {
    let mut key = Hasher::new();
    key.field(VERSION).field(shared.key.as_bytes());
    let name = format!("{BASE}{}.qcow2", key.finish().short()).parse();
    Ok(BackingDisk {
        shared,
        disk: shared.without_node()?,
        name: name.map_err(|error: FileNameError| Failure::Other.error(error))?,
    })
}
