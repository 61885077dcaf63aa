//! Validates dynamic VHDX images with qemu-img.

use crate::support::{
    any_image, assert_reads_as, edges, image, info, mixed, noise, qemu_img, same_on_any_threads,
};
use imgbuild_base::ByteSize;
use imgbuild_formats::disk::DiskImage;
use imgbuild_formats::gpt::Guid;
use imgbuild_formats::vhdx::{VhdxWriteError, rounded, write};
use proptest::prelude::*;
use std::assert_matches;
use std::io::Cursor;
use std::path::{Path, PathBuf};

const ID: Guid = Guid::from_u128(0x0123_4567_89AB_4DEF_8123_4567_89AB_CDEF);

fn bytes(image: &DiskImage) -> Vec<u8> {
    let mut out = Cursor::new(Vec::new());
    write(image, ID, &mut out).unwrap();
    assert_eq!(out.position(), out.get_ref().len() as u64);
    out.into_inner()
}

/// Writes the image to a file and asserts that `qemu-img check` passes.
fn checked(dir: &Path, image: &DiskImage) -> PathBuf {
    let path = dir.join("disk.vhdx");
    fs_err::write(&path, bytes(image)).unwrap();
    let output = qemu_img(&["check", "-f", "vhdx"], &[&path]);
    assert!(output.contains("No errors were found"), "{output}");
    path
}

#[test]
fn qemu_reads_every_kind_of_disk() {
    let dir = tempfile::tempdir().unwrap();
    for (name, image) in edges() {
        let path = checked(dir.path(), &image);
        let size = rounded(image.size()).get();
        assert_eq!(info("vhdx", &path)["virtual-size"], size, "{name}");
        assert_reads_as(&path, "vhdx", &image, size);
    }
}

/// The allocation table has a sector bitmap entry after every 4 GiB.
#[test]
fn disks_larger_than_4_gib_read_back_correctly() {
    let dir = tempfile::tempdir().unwrap();
    let parts = |size: u64| {
        vec![
            ((4 << 30) - 700, noise(1000, 3)),
            (size - 512, vec![5; 512]),
        ]
    };
    for size in [(4 << 30) + 1024, 9 << 30] {
        let image = image(size, parts(size));
        let path = checked(dir.path(), &image);
        let raw = dir.path().join("disk.raw");
        qemu_img(&["convert", "-f", "vhdx", "-O", "raw"], &[&path, &raw]);
        let read = fs_err::File::open(&raw).unwrap().into_parts().0;
        for (at, content) in parts(size) {
            let mut seen = vec![0; content.len()];
            std::os::unix::fs::FileExt::read_exact_at(&read, &mut seen, at).unwrap();
            assert!(seen == content, "{size}: at {at}");
        }
        assert_eq!(read.metadata().unwrap().len(), size);
    }
}

#[test]
fn zeros_take_no_space() {
    // Headers, log, metadata, allocation table.
    let zeros = bytes(&image(900 << 20, vec![(17, vec![0; 20 << 20])]));
    assert_eq!(zeros.len(), 4 << 20);
    let one = bytes(&image(900 << 20, vec![(800 << 20, vec![1])]));
    assert_eq!(one.len(), 5 << 20);
}

#[test]
fn output_bytes_are_stable() {
    let whole = same_on_any_threads(|| bytes(&mixed()));
    insta::assert_snapshot!(whole, @"baf7c7800cf13dfb4afacbb93510d41a2876dd398ca92c7205d09b8886c9f3fd");
}

#[test]
fn rejects_oversized_disk() {
    let image = DiskImage::new(ByteSize::bytes((64 << 40) + 1), []).unwrap();
    let error = write(&image, ID, &mut Cursor::new(Vec::new())).unwrap_err();
    assert_matches!(error, VhdxWriteError::TooLarge(70_368_744_177_665));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn arbitrary_disks_round_trip(image in any_image()) {
        let dir = tempfile::tempdir().unwrap();
        let path = checked(dir.path(), &image);
        assert_reads_as(&path, "vhdx", &image, rounded(image.size()).get());
    }
}
