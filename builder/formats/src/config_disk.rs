//! Configuration disks, which bring a node layer to a machine that was cloned from a template.
//!
//! Hypervisors accept only an ISO 9660 volume as a CD, so the disk is one, with the layer as its only
//! file. `overlays/vm/board` needs no driver for that file system, because the layer is always at
//! 64 KiB, and the volume's unused first sector describes it:
//!
//! ```text
//! imgbuild configuration disk 1
//! SYSTEM LAYER_NAME LAYER_SIZE LAYER_SHA256
//! ```
//!
//! `SYSTEM` is the result of [`identify_system`].

use crate::disk::{DiskImage, Extent};
use crate::iso9660::{BLOCK, IsoVolume};
use imgbuild_base::{Body, ByteSize, Digest, Hasher};
use std::error::Error;

/// The start of the disk, without the version.
pub const MAGIC: &str = "imgbuild configuration disk ";
const LAYER_START: u64 = 32 * BLOCK;

/// Returns the SHA-256 of the file names of a system's shared layers, in order and one per line, and
/// then of its kernel's command line.
pub fn identify_system<'a>(layers: impl Iterator<Item = &'a str>, command_line: &[u8]) -> Digest {
    let mut hasher = Hasher::new();
    for name in layers {
        hasher.update(format!("{name}\n").as_bytes());
    }
    hasher.update(command_line);
    hasher.finish()
}

/// Lays out the disk for a node layer, whose size must be a multiple of 2048 bytes.
pub fn lay_out(
    system: Digest,
    name: &str,
    layer: &Body,
) -> Result<DiskImage, Box<dyn Error + Send + Sync>> {
    let length = layer.bytes().len() as u64;
    let size = ByteSize::bytes(LAYER_START + length);
    let volume = IsoVolume {
        label: "imgbuild node",
        size,
        files: [("NODE.SQUASHFS", LAYER_START..size.get())].into(),
        uefi_volume: None,
        bios_image: None,
    };
    let header = format!("{MAGIC}1\n{system} {name} {length} {}\n", layer.digest());
    let mut extents = volume.extents()?;
    extents.push(Extent::new(0, header.into_bytes()));
    extents.push(Extent::new(LAYER_START, layer.bytes().clone()));
    Ok(DiskImage::new(size, extents)?)
}
