//! Fuzz targets for partition tables, FAT volumes, whole disks, block maps and boot files.

use crate::outcome;
use crate::sparse::{SECTOR, SparseDisk};
use imgbuild_base::{ByteSize, Epoch, Meta, Tree, TreePath};
use imgbuild_formats::disk::{DiskImage, Extent};
use imgbuild_formats::efi_variable::SignatureList;
use imgbuild_formats::fat::{self, Label, ListedKind};
use imgbuild_formats::partitions::Partitions;
use imgbuild_formats::pe::EfiProgram;
use imgbuild_formats::source::Source;
use imgbuild_formats::verity::Trailer;
use imgbuild_formats::{bmap as map, grub as loader};
use imgbuild_media::inspect::Inspection;
use imgbuild_media::opened::OpenedDisk;
use imgbuild_pki::program_signer;
use std::collections::BTreeMap;
use std::io::Read as _;

/// Reads the partition table of a [`SparseDisk`] and checks that it round-trips. GPT checksums are
/// fixed up first, since mutation would never get them right.
pub fn partitions(data: &[u8]) {
    let mut disk = SparseDisk::decode(data);
    outcome::note(&Partitions::read(&disk));
    seal_gpt(&mut disk);
    let found = Partitions::read(&disk);
    outcome::note(&found);
    outcome::note(&Partitions::primary(&disk));
    let Ok(found) = found else { return };
    for range in found.ranges() {
        assert!(range.start <= range.end && range.end <= disk.size().get());
    }
    let size = disk.size();
    let extents = match &found {
        Partitions::Mbr(table) => table.extents(size).map_err(|error| error.to_string()),
        Partitions::Gpt(table) => table.extents(size).map_err(|error| error.to_string()),
    };
    // A GPT written for a smaller disk may not fit this disk's size.
    let Ok(extents) = extents else { return };
    let written = DiskImage::new(size, extents).expect("a table lies within its disk");
    assert_eq!(
        Partitions::read(&written).expect("it was just written"),
        found
    );
}

/// Recomputes the checksums of both GPT copies (UEFI 2.10, section 5.3.2).
fn seal_gpt(disk: &mut SparseDisk) {
    const HEADER: usize = 92;
    for at in [1, disk.sectors().saturating_sub(1)] {
        let Some(header) = disk.sector_mut(at).map(|sector| *sector) else {
            continue;
        };
        let entries = header[72..80].try_into().map_or(0, u64::from_le_bytes);
        let entries = disk.bytes(entries.saturating_mul(SECTOR as u64), 32 * SECTOR);
        let Some(sector) = disk.sector_mut(at) else {
            continue;
        };
        if let (b"EFI PART", Ok(entries)) = (&header[..8], entries) {
            sector[88..HEADER].copy_from_slice(&crc32fast::hash(&entries).to_le_bytes());
            sector[16..20].fill(0);
            let own = crc32fast::hash(&sector[..HEADER]);
            sector[16..20].copy_from_slice(&own.to_le_bytes());
        }
    }
}

/// Maximum number of file bytes to read from a volume. A small volume can claim gigabytes of zeros.
const MAX_CONTENT: u64 = 8 << 20;

/// Lists a [`SparseDisk`] as a FAT volume and checks that its files round-trip.
pub fn fat(data: &[u8]) {
    let volume = SparseDisk::decode(data);
    let listing = fat::list(&volume);
    outcome::note(&listing);
    let Ok(listing) = listing else { return };
    let info = fat::info(&volume).expect("a volume that can be listed");
    let mut tree = Tree::new();
    let mut left = MAX_CONTENT;
    for (path, entry) in &listing {
        match &entry.kind {
            ListedKind::Directory => tree.put_dir(path.clone(), Meta::root(0o755, entry.mtime)),
            ListedKind::File(content) => {
                let Some(rest) = left.checked_sub(content.size().get()) else {
                    return;
                };
                left = rest;
                let mut bytes = Vec::new();
                let read = content.reader(&volume).read_to_end(&mut bytes);
                read.expect("a file lies within its volume");
                tree.put_file(path.clone(), Meta::root(0o644, entry.mtime), bytes);
            }
        }
    }
    // The tree may not fit a volume of this size, or may have names that the writer does not
    // support.
    let options = fat::VolumeOptions {
        volume_id: 1,
        label: "FUZZ".parse::<Label>().expect("a label"),
        size: volume.size().clamp(fat::SMALLEST, ByteSize::mib(64)),
        epoch: Epoch::from_u32(1_700_000_000),
        hidden_sectors: 0,
        last: Vec::new(),
    };
    let written = fat::layout(&tree, &options);
    outcome::note(&written);
    let Ok(written) = written else { return };
    let written = DiskImage::new(written.size, written.extents).expect("a volume is a disk");
    let again = fat::list(&written).expect("it was just written");
    let sizes = |listing: &BTreeMap<TreePath, fat::Listed>| {
        listing
            .iter()
            .map(|(path, entry)| match &entry.kind {
                ListedKind::Directory => (path.clone(), None),
                ListedKind::File(content) => (path.clone(), Some(content.size())),
            })
            .collect::<Vec<_>>()
    };
    assert_eq!(sizes(&again), sizes(&listing), "of {info:?}");
}

/// Inspects a [`SparseDisk`] as `imgbuild inspect` does: partition table, boot volume, layers and
/// certificates.
pub fn disk(data: &[u8]) {
    let disk = SparseDisk::decode(data);
    let size = disk.size();
    let opened = OpenedDisk::new(disk);
    outcome::note(&opened);
    if let Ok(opened) = opened {
        outcome::note(&Inspection::of(&opened, size));
    }
}

/// Checks a block map against a disk. The input is the map, a NUL and the disk.
pub fn bmap(data: &[u8]) {
    let (text, content) = crate::texts::split(data, 0);
    let size = ByteSize::bytes(content.len() as u64);
    let extent = Extent::new(0, content.to_vec());
    let disk = DiskImage::new(size, [extent]).expect("one extent as large as its disk");
    let own = map::maps(&[&disk]).remove(0);
    map::check(&own, content).expect("a disk's own map");
    if let Ok(text) = std::str::from_utf8(text) {
        outcome::note(&map::check(text, content));
    }
}

/// Inspects a GRUB core image for BIOS boot.
pub fn grub(data: &[u8]) {
    outcome::note(&loader::inspect(data));
}

/// Parses the Secure Boot formats: an EFI binary, a layer with its hash tree, and a variable's
/// signature lists.
pub fn signed(data: &[u8]) {
    let program = EfiProgram::parse(data);
    outcome::note(&program);
    if let Ok(program) = program {
        let signer = program
            .signature()
            .and_then(|signature| program_signer(program.digest(), signature));
        outcome::note(&signer.ok_or("unsigned"));
        outcome::note(&program.section(".cmdline").ok_or("no command line"));
        outcome::note(&program.with_sections(&[(".linux", b"kernel")]));
        outcome::note(&program.with_signature(b"signature"));
    }
    let trailer = Trailer::read(data).filter(|trailer| trailer.root.matches(data));
    outcome::note(&trailer.ok_or("unverified"));
    for list in SignatureList::split(data).unwrap_or_default() {
        outcome::note(
            &list
                .certificate()
                .filter(|_| list.is_of_imgbuild())
                .ok_or("foreign"),
        );
    }
}
