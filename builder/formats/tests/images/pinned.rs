//! Pinned digests of outputs that must never change unnoticed. A given lock file must produce the
//! same image in every later version.
//!
//! A failure here reports which outputs are affected. If the change is intended, pin the new digest
//! and explain what changed and why in the changelog.

use crate::support::{mixed, noise, prose};
use imgbuild_base::{ByteSize, Digest, Entry, Epoch, Kind, Meta, Tree, TreePath};
use imgbuild_formats::compress::{self, Codec};
use imgbuild_formats::disk::{DiskImage, Extent};
use imgbuild_formats::{cpio, fat, gpt, mbr, squashfs};
use std::io::{Cursor, Read as _};

/// The partition type for /var (Discoverable Partitions Specification).
const LINUX_VAR: gpt::Guid = gpt::Guid::from_u128(0x4d21b016_b534_45c2_a9fb_5c16e091fd2d);

const EPOCH: Epoch = Epoch::from_u32(1_780_000_000);

fn path(text: &str) -> TreePath {
    TreePath::new(text).unwrap()
}

/// Returns a tree with files of every relevant size, a symlink, a device, and various owners and
/// modes.
fn tree() -> Tree {
    let meta = Meta::root(0o644, EPOCH);
    let mut tree = Tree::new();
    tree.put_file(path("etc/empty"), meta, Vec::new());
    tree.put_file(path("etc/small"), meta, "hello\n");
    tree.put_file(
        path("etc/key"),
        Meta::root(0o600, EPOCH).owned_by(990, 989),
        noise(300, 8),
    );
    tree.put_file(
        path("usr/bin/tool"),
        Meta::root(0o4755, EPOCH),
        prose(700_000),
    );
    tree.put_file(path("usr/share/noise"), meta, noise(600_000, 5));
    tree.put_file(path("usr/share/noise again"), meta, noise(600_000, 5));
    tree.put_file(path("usr/share/zeros"), meta, vec![0; 600_000]);
    for number in 0..600_u32 {
        tree.put_file(
            path(&format!("usr/share/many/{number}")),
            meta,
            number.to_string(),
        );
    }
    tree.put_link(path("bin"), "usr/bin", EPOCH);
    let kind = Kind::CharDevice { major: 5, minor: 1 };
    tree.put(path("dev/console"), Entry { meta, kind });
    tree
}

/// Asserts that `bytes` has the pinned digest. `changes` describes what a mismatch would affect.
fn assert_pinned(bytes: &[u8], pinned: &str, changes: &str) {
    assert_eq!(
        Digest::of(bytes).to_string(),
        pinned,
        "this changes {changes}"
    );
}

fn disk(size: ByteSize, extents: Vec<Extent>) -> Vec<u8> {
    let disk = DiskImage::new(size, extents).unwrap();
    let mut bytes = Vec::new();
    disk.reader().read_to_end(&mut bytes).unwrap();
    bytes
}

#[test]
fn squashfs_is_stable() {
    let mut image = Cursor::new(Vec::new());
    squashfs::write(&tree(), &squashfs::SquashOptions::new(EPOCH), &mut image).unwrap();
    let image = image.into_inner();
    assert_pinned(
        &image,
        "54618610541d4be3563e3a7472c6aeae3a8dc8647a6baccaef711a5935ea752a",
        "every layer and thereby every image",
    );
}

#[test]
fn cpio_archive_and_initramfs_are_stable() {
    let mut archive = Vec::new();
    cpio::write_newc(&tree(), &mut archive).unwrap();
    assert_pinned(
        &archive,
        "db967d41ce03beeb9134e229d7338163c3b1d72255fba47a02087f4cda93db62",
        "every initramfs and thereby every image",
    );
    let packed = cpio::compress_zstd(&archive, 19).unwrap();
    assert_pinned(
        &packed,
        "32eb80d7ad50c4407529e89753bb48a9d4b2a32640eac187b337bb6155d0c6b9",
        "every initramfs and thereby every image",
    );
}

#[test]
fn fat_volume_is_stable() {
    let mut files = tree();
    files.retain(|path, entry| {
        !matches!(entry.kind, Kind::Symlink(_) | Kind::CharDevice { .. }) && !path.is_within("dev")
    });
    let volume = fat::layout(
        &files,
        &fat::VolumeOptions {
            volume_id: 0x1234_abcd,
            label: "BOOT".parse().unwrap(),
            size: ByteSize::mib(48),
            epoch: EPOCH,
            hidden_sectors: 2048,
            last: vec![path("etc/key")],
        },
    );
    let bytes = disk(ByteSize::mib(48), volume.unwrap().extents);
    assert_pinned(
        &bytes,
        "cfb864dfb7f2a27c701332e700424970615d3157375934bae7d5c7aa8b62ee06",
        "the boot partition of every disk",
    );
}

#[test]
fn compressed_disks_are_stable() {
    for (codec, pinned, changes) in [
        (
            Codec::Xz,
            "e674d4ee79d83fac9da11ad5fc183a597989fd15c1c68b1a5475115532261e99",
            "every image in the format xz",
        ),
        (
            Codec::Zstd,
            "e1aa561d876ac384a0aaf6bd848dae83903ba988a0aebc416bf559c40014838b",
            "every image in the format zst",
        ),
    ] {
        let mut file = [Vec::new()];
        compress::write(codec, &[&mixed()], &mut file, |_| {}).unwrap();
        assert_pinned(&file[0], pinned, changes);
    }
}

fn gpt() -> gpt::GptTable {
    let partition = |name: &str, kind, first, last| gpt::GptPartition {
        kind,
        guid: gpt::Guid::derived(name, Digest::of(b"pinned")),
        name: name.to_owned(),
        first,
        last,
        attributes: 0,
    };
    gpt::GptTable {
        disk: gpt::Guid::derived("disk", Digest::of(b"pinned")),
        partitions: vec![
            partition("boot", gpt::Guid::EFI_SYSTEM, 2048, 6143),
            partition("state", LINUX_VAR, 6144, 14_335),
        ],
    }
}

const DISK: ByteSize = ByteSize::mib(8);

#[test]
fn gpt_disk_is_stable() {
    let extents = gpt().extents(DISK).unwrap();
    assert_pinned(
        &disk(DISK, extents),
        "ecbad10d981873dca2f8f9854aa95b84108221e73359b07a0c97c1d63cf85080",
        "every disk of a UEFI machine",
    );
}

#[test]
fn bios_bootable_gpt_disk_is_stable() {
    let extents = gpt().bootable(DISK, &[0x90; mbr::BOOT_CODE]).unwrap();
    assert_pinned(
        &disk(DISK, extents),
        "f938983ee84e50acd3a72b7c5ef010a8351f723cec065822c697d1d894b7ff2a",
        "every disk of a machine that starts by BIOS",
    );
}

#[test]
fn mbr_disk_is_stable() {
    let partition = |active, kind, first, sectors| mbr::MbrPartition {
        active,
        kind,
        first,
        sectors,
    };
    let table = mbr::MbrTable {
        signature: 0x1234_abcd,
        partitions: vec![
            partition(true, mbr::FAT32, 2048, 4096),
            partition(false, mbr::LINUX, 6144, 8192),
        ],
    };
    let extents = table.extents(DISK).unwrap();
    assert_pinned(
        &disk(DISK, extents),
        "7f31606270286ee387f2f580b07765459634fa6c025aca975fb746da40fb85ad",
        "every card of a Raspberry Pi",
    );
}
