//! Seeds for disks, volumes and layers.

use bytes::Bytes;
use imgbuild_base::{ByteSize, Epoch, Meta, Tree};
use imgbuild_formats::disk::{DiskImage, Extent};
use imgbuild_formats::squashfs::{self, BlockSize, Level};
use imgbuild_formats::{bmap, fat, gpt, mbr};
use imgbuild_fuzz_targets::sparse::{SECTOR, SparseDisk};
use std::io::Cursor;

/// The timestamp used in all seeds: 14 November 2023.
pub(crate) const TIME: Epoch = Epoch::from_u32(1_700_000_000);

/// Builds a tree with these files and their parent directories.
pub(crate) fn tree(files: &[(&str, &[u8])]) -> Tree {
    let mut tree = Tree::new();
    for (path, bytes) in files {
        for (at, _) in path.match_indices('/') {
            tree.put_dir(path[..at].parse().unwrap(), Meta::root(0o755, TIME));
        }
        let meta = Meta::root(0o644, TIME);
        tree.put_file(path.parse().unwrap(), meta, Bytes::copy_from_slice(bytes));
    }
    tree
}

/// Builds a tree with directories, files and a symlink.
pub(crate) fn mixed_tree() -> Tree {
    let mut tree = tree(&[
        ("etc/hostname", b"etcd-0\n"),
        ("etc/passwd", b"root:x:0:0::/root:/bin/sh\n"),
        ("usr/bin/etcd", &[0x5A; 9000]),
    ]);
    tree.put_link("etc/mtab".parse().unwrap(), "../proc/self/mounts", TIME);
    tree
}

/// Builds a layer with a small block size, so that files span several blocks.
pub(crate) fn layer(tree: &Tree) -> Vec<u8> {
    let options = squashfs::SquashOptions {
        block_size: BlockSize::new(4096).unwrap(),
        level: Level::new(19).unwrap(),
        ..squashfs::SquashOptions::new(TIME)
    };
    let mut image = Cursor::new(Vec::new());
    squashfs::write(tree, &options, &mut image).unwrap();
    // Strip the block padding, which is not part of the image.
    let mut image = image.into_inner();
    image.truncate(image.iter().rposition(|byte| *byte != 0).unwrap() + 1);
    image
}

/// Appends a block index, which the writer omits for so small a layer.
pub(crate) fn with_index(mut layer: Vec<u8>) -> Vec<u8> {
    layer.resize(layer.len().next_multiple_of(4096), 0);
    layer.extend(include_bytes!("../../../seeds/delta/index"));
    layer
}

fn volume(tree: &Tree, hidden_sectors: u32) -> fat::FatVolume {
    let options = fat::VolumeOptions {
        volume_id: 0x1234_ABCD,
        label: "BOOT".parse().unwrap(),
        size: fat::SMALLEST,
        epoch: TIME,
        hidden_sectors,
        last: Vec::new(),
    };
    fat::layout(tree, &options).unwrap()
}

/// Builds a boot volume with long names and a directory.
pub(crate) fn boot_volume() -> Vec<u8> {
    let tree = tree(&[
        ("cmdline.txt", b"console=tty0 rootwait\n"),
        ("layers/20-etcd-0-0123456789.squashfs", b"hsqs"),
    ]);
    let volume = volume(&tree, 0);
    SparseDisk::encode(&DiskImage::new(volume.size, volume.extents).unwrap()).unwrap()
}

const FIRST: u32 = 2048;

/// Builds a Raspberry Pi style disk with an MBR and a node layer.
pub(crate) fn disk() -> Vec<u8> {
    let node = layer(&tree(&[
        ("etc/hostname", b"etcd-0\n"),
        ("etc/machine-id", b"0\n"),
    ]));
    let boot = tree(&[
        ("config.txt", b"arm_64bit=1\n"),
        ("imgbuild.txt", b"cluster=home\n"),
        ("layers/20-etcd-0.squashfs", &node),
    ]);
    let volume = volume(&boot, FIRST);
    let sectors = u32::try_from(volume.size.get() / SECTOR as u64).unwrap();
    let table = mbr_table(FIRST, sectors);
    let start = u64::from(FIRST) * SECTOR as u64;
    let size = ByteSize::bytes(volume.size.get() + 2 * start);
    let mut extents = table.extents(size).unwrap();
    extents.extend(
        volume
            .extents
            .into_iter()
            .map(|extent| extent.shifted(start)),
    );
    SparseDisk::encode(&DiskImage::new(size, extents).unwrap()).unwrap()
}

fn mbr_table(first: u32, sectors: u32) -> mbr::MbrTable {
    mbr::MbrTable {
        signature: 0x1234_5678,
        partitions: vec![mbr::MbrPartition {
            active: true,
            kind: mbr::FAT32,
            first,
            sectors,
        }],
    }
}

/// Builds a disk with only an MBR.
pub(crate) fn mbr_disk() -> Vec<u8> {
    let size = ByteSize::mib(1);
    let extents = mbr_table(64, 128).extents(size).unwrap();
    SparseDisk::encode(&DiskImage::new(size, extents).unwrap()).unwrap()
}

/// Builds a disk with only a GPT.
pub(crate) fn gpt_disk() -> Vec<u8> {
    let size = ByteSize::mib(1);
    let table = gpt::GptTable {
        disk: gpt::Guid::from_u128(1),
        partitions: vec![gpt::GptPartition {
            kind: gpt::Guid::EFI_SYSTEM,
            guid: gpt::Guid::from_u128(2),
            name: "boot".to_owned(),
            first: 64,
            last: 127,
            attributes: 0,
        }],
    };
    let extents = table.extents(size).unwrap();
    SparseDisk::encode(&DiskImage::new(size, extents).unwrap()).unwrap()
}

/// Builds a seed consisting of a block map, a NUL and its disk.
pub(crate) fn block_map() -> Vec<u8> {
    let mut content = vec![0; 9000];
    content[..5].copy_from_slice(b"start");
    content[8999] = 1;
    let extents = [Extent::new(0, "start"), Extent::new(8999, vec![1])];
    let disk = DiskImage::new(ByteSize::bytes(9000), extents).unwrap();
    let mut seed = bmap::maps(&[&disk]).remove(0).into_bytes();
    seed.push(0);
    seed.extend(content);
    seed
}
