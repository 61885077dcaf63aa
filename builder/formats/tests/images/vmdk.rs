//! Validates streamOptimized VMDK images with qemu-img.

use crate::support::{
    CELL, any_image, assert_reads_as, edges, image, info, mixed, noise, prose, qemu_img,
    same_on_any_threads,
};
use imgbuild_base::{ByteSize, Digest};
use imgbuild_formats::disk::DiskImage;
use imgbuild_formats::vmdk::{ContentId, VmdkWriteError, write};
use proptest::prelude::*;
use std::assert_matches;
use std::path::{Path, PathBuf};

fn content() -> ContentId {
    ContentId::derived(Digest::of(b"disk"))
}

fn bytes(image: &DiskImage) -> Vec<u8> {
    let mut out = Vec::new();
    let name = "disk.vmdk".parse().unwrap();
    write(image, &name, content(), &mut out).unwrap();
    out
}

/// Writes the image to a file and asserts that `qemu-img check` passes.
fn checked(dir: &Path, bytes: &[u8]) -> PathBuf {
    let path = dir.join("disk.vmdk");
    fs_err::write(&path, bytes).unwrap();
    let output = qemu_img(&["check", "-f", "vmdk"], &[&path]);
    assert!(output.contains("No errors were found"), "{output}");
    path
}

fn grains(image: &DiskImage) -> u64 {
    image.size().get().next_multiple_of(CELL).max(CELL)
}

#[test]
fn qemu_reads_every_kind_of_disk() {
    let dir = tempfile::tempdir().unwrap();
    for (name, image) in edges() {
        let path = checked(dir.path(), &bytes(&image));
        let info = info("vmdk", &path);
        assert_eq!(info["virtual-size"], grains(&image), "{name}");
        let specific = &info["format-specific"]["data"];
        assert_eq!(specific["create-type"], "streamOptimized", "{name}");
        assert_eq!(specific["extents"][0]["compressed"], true, "{name}");
        let cid = u32::from_str_radix(&content().to_string()[24..], 16).unwrap();
        assert_eq!(specific["cid"], cid, "{name}");
        assert_reads_as(&path, "vmdk", &image, grains(&image));
    }
}

#[test]
fn zeros_take_no_space_and_text_compresses() {
    // The overhead, the directory and footer with their markers, and the end-of-stream marker.
    let hole = CELL + 2 * 512 + 2 * 512 + 512;
    let zeros = bytes(&image(32 << 20, vec![(17, vec![0; 20 << 20])]));
    assert_eq!(zeros.len() as u64, hole);
    let text = bytes(&image(32 << 20, vec![(0, prose(20 << 20))]));
    assert!(text.len() < 6 << 20, "{} bytes", text.len());
    let dense = bytes(&image(32 << 20, vec![(0, noise(20 << 20, 5))]));
    assert!(dense.len() < 21 << 20, "{} bytes", dense.len());
}

#[test]
fn output_bytes_are_stable() {
    let whole = same_on_any_threads(|| bytes(&mixed()));
    insta::assert_snapshot!(whole, @"db935f195cdf62cdf4c3034166a2eec4da6bdd354766b67f7ce9bd80eefd4ad6");
}

#[test]
fn rejects_oversized_disk() {
    let image = DiskImage::new(ByteSize::bytes(2 << 40), []).unwrap();
    let name = "disk.vmdk".parse().unwrap();
    let error = write(&image, &name, content(), &mut Vec::new()).unwrap_err();
    assert_matches!(error, VmdkWriteError::TooLarge(2_199_023_255_552));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn arbitrary_disks_round_trip(image in any_image()) {
        let dir = tempfile::tempdir().unwrap();
        let path = checked(dir.path(), &bytes(&image));
        assert_reads_as(&path, "vmdk", &image, grains(&image));
    }
}
