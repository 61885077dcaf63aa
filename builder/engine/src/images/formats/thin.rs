//! Thin qcow2: what nodes share is in one file, and each node's file has only what sets its
//! disk apart.
//!
//! The shared file holds a disk that lacks a node's layer, so it is not a secret. Nodes' files
//! name it, and would be damaged if it changed: its name follows from its content, and one that
//! is there is never written again.

use super::hypervisor::{each, write_file};
use super::target::OutputFile;
use crate::built::BuiltImage;
use crate::images::assembly::Assembly;
use crate::images::layout::Disk;
use crate::images::node_disk::NodeDisk;
use crate::images::shared_disk::SharedDisk;
use crate::output::OutDir;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Failure, Hasher};
use imgbuild_formats::{FileName, FileNameError, qcow2};
use imgbuild_recipe::resolved::Format;

/// What the names of shared files begin with. No node's does: host names have no underscore.
pub(super) const BASE: &str = "shared_";
/// The version of what is written: a file of another version is made again.
const VERSION: &str = "deflate, 1";

/// A disk that nodes share, and its file's name.
struct BackingDisk<'a> {
    shared: &'a SharedDisk,
    disk: Disk,
    name: FileName,
}

/// Writes shared and own files, unless they are up to date.
pub(super) fn write(
    assembly: &Assembly<'_>,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let request = assembly.request();
    let shared = assembly.shared_disks().iter();
    let bases: Vec<BackingDisk<'_>> = shared.map(|disk| base(disk)).collect::<Result<_, _>>()?;
    let task = request.events.start(
        "writing shared images (qcow2)",
        Some(bases.len() as u64),
        Unit::Items,
    );
    let mut files = Vec::with_capacity(bases.len() + disks.len());
    for base in &bases {
        let name = base.name.as_str().to_owned();
        let target = OutputFile::new(out, Format::Qcow2Thin, None, name, base.shared.key);
        let image = &base.disk.image;
        let digest = match target.is_missing() {
            true => {
                let write = |mut file: &fs_err::File| qcow2::write(image, &mut file);
                let write = || write_file(out, &target.name, write);
                Some(target.timed(&request.events, write)?)
            }
            false => None,
        };
        files.push(target.done(out, digest)?);
        task.advance(1);
    }
    task.done();
    let own = each(
        request,
        Format::Qcow2Thin,
        VERSION,
        disks,
        out,
        |one, disk, mut file| {
            let below = bases
                .iter()
                .find(|base| base.shared.nodes.contains(&one.node.name));
            match below {
                Some(base) => qcow2::write_thin(&base.disk.image, &base.name, disk, &mut file),
                // Every node that is built has a platform; a file without a base is whole.
                None => qcow2::write(disk, &mut file),
            }
        },
    )?;
    files.extend(own);
    Ok(files)
}

fn base(shared: &SharedDisk) -> Result<BackingDisk<'_>, AnyError> {
    let mut key = Hasher::new();
    key.field(VERSION).field(shared.key.as_bytes());
    let name = format!("{BASE}{}.qcow2", key.finish().short()).parse();
    Ok(BackingDisk {
        shared,
        disk: shared.without_node()?,
        name: name.map_err(|error: FileNameError| Failure::Other.error(error))?,
    })
}
