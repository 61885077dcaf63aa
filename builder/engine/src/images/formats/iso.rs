//! Writes each node's installer as an image that is both a GPT disk and an ISO 9660 volume.
//!
//! | offset | content | read by |
//! |---|---|---|
//! | 0 | boot code and GPT | firmware, on a stick |
//! | 32 KiB | ISO 9660 and its boot catalogue | firmware, on a CD; GRUB |
//! | 64 KiB | GRUB | a BIOS |
//! | 1 MiB | a FAT partition with all files, which the ISO's directory points into | UEFI |

use super::hypervisor::write_file;
use super::target::OutputFile;
use crate::built::BuiltImage;
use crate::images::assembly::Assembly;
use crate::images::installer::{Installer, SCRIPTS, internal_error, parse_path};
use crate::images::node_disk::{NodeDisk, disks_for_format};
use crate::output::OutDir;
use bytes::Bytes;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, ByteSize, Digest, Epoch, Events};
use imgbuild_formats::boot_partition::INITRAMFS;
use imgbuild_formats::disk::{DiskImage, Extent, SECTOR};
use imgbuild_formats::gpt::{GptPartition, GptTable, Guid};
use imgbuild_formats::iso9660::{BIOS_IMAGE, BLOCK, IsoVolume};
use imgbuild_formats::{fat, mbr};
use imgbuild_recipe::resolved::{Firmware, ImageFormat, Node};
use imgbuild_recipe::values::{DiskId, KernelPackage};
use std::collections::BTreeMap;
use std::ops::Range;

/// Increase it when the same node's ISO would be laid out differently.
const VERSION: &str = "2";
const MIB: u64 = 1 << 20;
const FAT_START: u64 = MIB;
/// From a BIOS, GRUB loads the kernel and the initramfs below 896 MiB (GRUB_LINUX_INITRD_MAX_ADDRESS),
/// and the kernel needs the rest to unpack itself.
const MAX_BIOS_SIZE: u64 = 800 * MIB;

/// Writes the ISOs, unless they are up to date.
pub(super) fn write(
    assembly: &Assembly<'_>,
    disks: &[NodeDisk<'_>],
    out: &mut OutDir,
) -> Result<Vec<BuiltImage>, AnyError> {
    let request = assembly.request();
    let disks = disks_for_format(disks, ImageFormat::Iso);
    let targets: Vec<_> = disks
        .iter()
        .map(|disk| output_file(assembly, disk, out))
        .collect();
    let missing = targets.iter().filter(|target| target.is_missing()).count();
    let task = request
        .events
        .start("writing images (iso)", Some(missing as u64), Unit::Items);
    let mut images = Vec::new();
    for (target, disk) in targets.into_iter().zip(disks) {
        let write = || {
            let image = lay_out_iso(disk, assembly.plan().epoch)?;
            write_file(out, &target.name, |file| image.write_sparse(file))
                .inspect(|_| task.advance(1))
        };
        let written = target
            .is_missing()
            .then(|| target.write_timed(&request.events, write));
        let image = target.finish(out, written.transpose()?)?;
        warn_about_limits(disk.node, &image, &request.events);
        images.push(image);
    }
    task.done();
    Ok(images)
}

fn warn_about_limits(node: &Node, image: &BuiltImage, events: &Events) {
    if image.size > MAX_BIOS_SIZE && node.image.firmware == Firmware::Hybrid {
        events.warn(format!(
            "{} is larger than {} MiB, so a BIOS may fail to load it: boot it with UEFI, or use `imgbuild install`",
            image.name,
            MAX_BIOS_SIZE / MIB
        ));
    }
    if node.system.base.kernel_package == KernelPackage::Cloud && node.install_disk.is_none() {
        events.warn_once(
            "the installer asks for a disk, but the cloud kernel has no driver for USB keyboards: set \
             `kernel = \"generic\"` in [image], or `install_disk` for each node".to_owned(),
        );
    }
}

fn output_file<'a>(assembly: &Assembly<'_>, disk: &NodeDisk<'a>, out: &OutDir) -> OutputFile<'a> {
    let wanted = disk.node.install_disk.as_ref().map_or("", DiskId::as_str);
    let scripts = SCRIPTS.map(|(_, script)| script).concat();
    let key = disk.key_of(ImageFormat::Iso, &format!("{VERSION}\n{wanted}\n{scripts}"));
    OutputFile::of(assembly.request(), out, ImageFormat::Iso, disk.node, key)
}

fn lay_out_iso(disk: &NodeDisk<'_>, epoch: Epoch) -> Result<DiskImage, AnyError> {
    let installer = Installer::of(disk, epoch)?;
    let label = format!("install {}", disk.node.name);
    let identity = Digest::of(label.as_bytes());
    let volume = fat_volume(&installer, identity, epoch)?;
    let partition = FAT_START..FAT_START + volume.size.get();
    let mut content = IsoContent {
        extents: volume
            .extents
            .into_iter()
            .map(|extent| extent.shifted(FAT_START))
            .collect(),
        end: partition.end,
    };
    let mut files = BTreeMap::from([
        ("INITRD.IMG", content.locate_or_append(&installer.initramfs)),
        ("VMLINUZ.", content.locate_or_append(&installer.kernel)),
        // Tools take the sizes of boot images from the directory.
        ("UEFI.IMG", partition.clone()),
    ]);
    // The last MiB has the backup GPT.
    let size = ByteSize::bytes(content.end.next_multiple_of(MIB) + MIB);
    let bios = installer.bios.as_ref();
    if let Some(loader) = bios {
        let length = (loader.cd_image.len() as u64).next_multiple_of(BLOCK);
        files.insert("BIOS.IMG", BIOS_IMAGE..BIOS_IMAGE + length);
    }
    let iso = IsoVolume {
        label: &label,
        size,
        files,
        uefi_volume: Some(FAT_START),
        bios_image: bios.map(|loader| &loader.cd_image[..]),
    };
    let code = bios.map_or([0; mbr::BOOT_CODE], |loader| loader.code);
    content
        .extents
        .extend(iso.extents().map_err(internal_error)?);
    content.extents.extend(
        partition_table(partition, identity)
            .bootable(size, &code)
            .map_err(internal_error)?,
    );
    DiskImage::new(size, content.extents).map_err(internal_error)
}

fn fat_volume(
    installer: &Installer,
    identity: Digest,
    epoch: Epoch,
) -> Result<fat::FatVolume, AnyError> {
    let id = identity.as_bytes();
    let options = fat::VolumeOptions {
        volume_id: u32::from_le_bytes([id[0], id[1], id[2], id[3]]),
        // Not `BOOT`, or a node could take a forgotten stick for its boot partition.
        label: "INSTALL".parse::<fat::Label>().map_err(internal_error)?,
        size: fat::min_size(&installer.files, ByteSize::bytes(0)).map_err(internal_error)?,
        epoch,
        hidden_sectors: u32::try_from(FAT_START / SECTOR).map_err(internal_error)?,
        // At the end of the volume, it starts at a block of the ISO, and needs no copy.
        last: vec![parse_path(INITRAMFS)?],
    };
    fat::layout(&installer.files, &options).map_err(internal_error)
}

fn partition_table(partition: Range<u64>, identity: Digest) -> GptTable {
    GptTable {
        disk: Guid::derived("disk", identity),
        partitions: vec![GptPartition {
            kind: Guid::EFI_SYSTEM,
            guid: Guid::derived("install", identity),
            name: "install".to_owned(),
            first: partition.start / SECTOR,
            last: partition.end / SECTOR - 1,
            attributes: 0,
        }],
    }
}

struct IsoContent {
    extents: Vec<Extent>,
    /// The offset of the first free block.
    end: u64,
}

impl IsoContent {
    /// Returns the place of a file in the FAT volume, or appends a copy if it is not aligned there.
    fn locate_or_append(&mut self, file: &Bytes) -> Range<u64> {
        let length = file.len() as u64;
        let is_usable =
            |extent: &&Extent| extent.offset.is_multiple_of(BLOCK) && extent.bytes == *file;
        if let Some(extent) = self.extents.iter().find(is_usable) {
            return extent.offset..extent.offset + length;
        }
        let start = self.end;
        self.extents.push(Extent::new(start, file.clone()));
        self.end += length.next_multiple_of(BLOCK);
        start..start + length
    }
}
