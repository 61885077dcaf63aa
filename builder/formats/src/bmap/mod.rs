//! Block maps in the bmap-tools XML format, version 2.0. A map lists the blocks of a disk image
//! that must be written, along with their checksums.
//!
//! A flasher uses the map to skip zero blocks and to verify the data that it writes. Blocks are
//! 4096 bytes and numbered from 0, and ranges are inclusive. The map's own checksum is computed
//! over its text with the checksum field set to 64 zeros.

mod check;

pub use check::{MapError, check};

use crate::disk::{DiskImage, DiskWindow};
use imgbuild_base::Digest;
use rayon::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::num::NonZeroU32;

/// The block size in bytes, which is the same as in maps created by bmap-tools.
const BLOCK: NonZeroU32 = NonZeroU32::new(4096).expect("4096 is not zero");

/// Cached checksums of the long ranges in earlier maps, keyed by a fingerprint of their content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeDigests(BTreeMap<Digest, Digest>);

/// Minimum length of a range whose checksum is worth caching, in bytes.
const LONG_RANGE: u64 = 1 << 20;

/// Returns the block map of each image. Ranges shared by several images are hashed only once.
pub fn maps(images: &[&DiskImage]) -> Vec<String> {
    maps_reusing(images, &RangeDigests::default()).0
}

/// Like [`maps`], but reuses the checksums in `known`. Also returns the checksums to cache for the
/// next call.
pub fn maps_reusing(images: &[&DiskImage], known: &RangeDigests) -> (Vec<String>, RangeDigests) {
    let block = u64::from(BLOCK.get());
    let ranges: Vec<_> = images
        .iter()
        .map(|image| image.mapped_blocks(BLOCK))
        .collect();
    let mut distinct: Vec<(DiskWindow<'_>, Option<Digest>)> = Vec::new();
    let mut places = Vec::with_capacity(images.len());
    for (image, ranges) in images.iter().zip(&ranges) {
        let windows = ranges.iter().map(|range| {
            let bytes = range.start * block..(range.end * block).min(image.size().get());
            let window = image.window(bytes.clone());
            distinct
                .iter()
                .position(|(other, _)| *other == window)
                .unwrap_or_else(|| {
                    let key = (window.length() >= LONG_RANGE).then(|| image.range_key(bytes));
                    distinct.push((window, key));
                    distinct.len() - 1
                })
        });
        places.push(windows.collect::<Vec<usize>>());
    }
    let digests: Vec<Digest> = distinct
        .par_iter()
        .map(|(window, key)| {
            key.and_then(|key| known.0.get(&key).copied())
                .unwrap_or_else(|| window.digest())
        })
        .collect();
    let long = distinct
        .iter()
        .zip(&digests)
        .filter_map(|((_, key), digest)| Some(((*key)?, *digest)))
        .collect();
    let each = images.iter().zip(ranges).zip(places);
    let maps = each.map(|((image, ranges), places)| {
        let mut list = String::new();
        for (range, place) in ranges.iter().zip(places) {
            let blocks = match range.end - 1 {
                last if last == range.start => last.to_string(),
                last => format!("{}-{last}", range.start),
            };
            // Writing to a `String` cannot fail.
            let _ = writeln!(
                list,
                "    <Range chksum=\"{}\"> {blocks} </Range>",
                digests[place]
            );
        }
        let mapped = ranges.iter().map(|range| range.end - range.start).sum();
        render_map(image.size().get(), mapped, &list)
    });
    (maps.collect(), RangeDigests(long))
}

/// Renders the map for a disk of `size` bytes. `list` contains the ranges, which cover `mapped`
/// blocks in total.
fn render_map(size: u64, mapped: u64, list: &str) -> String {
    let block = u64::from(BLOCK.get());
    let with = |checksum: &str| {
        format!(
            "<?xml version=\"1.0\" ?>\n\
             <bmap version=\"2.0\">\n  \
             <ImageSize> {size} </ImageSize>\n  \
             <BlockSize> {block} </BlockSize>\n  \
             <BlocksCount> {} </BlocksCount>\n  \
             <MappedBlocksCount> {mapped} </MappedBlocksCount>\n  \
             <ChecksumType> sha256 </ChecksumType>\n  \
             <BmapFileChecksum> {checksum} </BmapFileChecksum>\n  \
             <BlockMap>\n{list}  </BlockMap>\n\
             </bmap>\n",
            size.div_ceil(block)
        )
    };
    let unsigned = with(&"0".repeat(64));
    with(&Digest::of(unsigned.as_bytes()).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Extent;
    use imgbuild_base::ByteSize;

    fn sample(end: &'static str) -> DiskImage {
        let extents = [
            Extent::new(0, vec![1; 5000]),
            Extent::new(20_000, "one block"),
            Extent::new(49_990, end),
        ];
        DiskImage::new(ByteSize::bytes(50_000), extents).unwrap()
    }

    #[test]
    fn long_ranges_are_rehashed_only_when_changed() {
        let image = |shared: u8, own: &'static str| {
            let extents = [
                Extent::new(0, vec![shared; 1 << 20]),
                Extent::new(2 << 20, own),
            ];
            DiskImage::new(ByteSize::mib(3), extents).unwrap()
        };
        let (_, mut known) = maps_reusing(&[&image(1, "a")], &RangeDigests::default());
        assert_eq!(known.0.len(), 1);
        let same = image(1, "b");
        assert_eq!(
            maps_reusing(&[&same], &known),
            (maps(&[&same]), known.clone())
        );
        // Poison the cache to detect when the cached checksum is used.
        let wrong = Digest::of(b"wrong");
        known.0.values_mut().for_each(|digest| *digest = wrong);
        assert!(maps_reusing(&[&same], &known).0[0].contains(&wrong.to_string()));
        let changed = image(2, "a");
        assert_eq!(maps_reusing(&[&changed], &known).0, maps(&[&changed]));
    }

    #[test]
    fn map_lists_ranges_sizes_and_checksums() {
        let (one, two) = (sample("end"), sample("END"));
        let maps = maps(&[&one, &two]);
        let mut first = vec![1; 5000];
        first.resize(8192, 0);
        let mut middle = vec![0; 4096];
        middle[20_000 - 4 * 4096..][..9].copy_from_slice(b"one block");
        // The last block is partial.
        let mut last = vec![0; 50_000 - 12 * 4096];
        last[49_990 - 12 * 4096..][..3].copy_from_slice(b"end");
        let lines: Vec<&str> = maps[0].lines().collect();
        let range = |bytes: &[u8], blocks: &str| {
            let digest = Digest::of(bytes);
            format!("    <Range chksum=\"{digest}\"> {blocks} </Range>")
        };
        assert_eq!(
            lines[9..12],
            [
                range(&first, "0-1"),
                range(&middle, "4"),
                range(&last, "12")
            ]
        );
        assert_eq!(
            lines[2..6].join(""),
            "  <ImageSize> 50000 </ImageSize>  <BlockSize> 4096 </BlockSize>  <BlocksCount> 13 </BlocksCount>  <MappedBlocksCount> 4 </MappedBlocksCount>"
        );
        let other: Vec<&str> = maps[1].lines().collect();
        assert_eq!(lines[9..11], other[9..11]);
        assert_ne!(lines[11], other[11]);
    }

    #[test]
    fn map_includes_its_own_checksum() {
        let image = sample("end");
        let map = maps(&[&image]).remove(0);
        let at = map.find("<BmapFileChecksum> ").unwrap() + "<BmapFileChecksum> ".len();
        let (before, rest) = map.split_at(at);
        let (sum, after) = rest.split_at(64);
        let unsigned = [before, &"0".repeat(64), after].concat();
        assert_eq!(sum, Digest::of(unsigned.as_bytes()).to_string());
    }
}
