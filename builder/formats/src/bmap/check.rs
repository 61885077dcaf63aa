//! Verifies a block map against a disk.

use super::{BLOCK, render_map};
use crate::disk::is_zero;
use crate::source::Source;
use imgbuild_base::{Digest, Hasher};
use std::fmt::Write as _;
use std::io;
use std::ops::Range;

/// The number of blocks to read at a time (1 MiB).
const BLOCKS_PER_READ: u64 = 256;

/// The reason a block map failed verification.
#[derive(Debug, thiserror::Error)]
pub enum MapError {
    /// The map is not in the form that [`super::maps`] writes. It is either corrupt or from a
    /// different tool.
    #[error("not a block map written by imgbuild")]
    Format,
    #[error("it is for a disk of {map} bytes, but this one has {disk}")]
    Size {
        /// The disk size recorded in the map, in bytes.
        map: u64,
        /// The actual disk size, in bytes.
        disk: u64,
    },
    #[error("blocks {first} to {last} of the disk do not match their checksum")]
    Content {
        /// The 0-based index of the range's first block.
        first: u64,
        /// The index of the range's last block.
        last: u64,
    },
    #[error("it omits block {block}, which is not zero")]
    LeftOut {
        /// The 0-based block index.
        block: u64,
    },
    #[error("{0}")]
    Disk(#[from] io::Error),
}

/// A block range and the checksum of its contents.
struct MappedRange {
    blocks: Range<u64>,
    digest: Digest,
}

/// Checks that a map is well-formed and that flashing with it reproduces the whole disk. Every
/// range must match its checksum, and every unmapped block must be zero.
pub fn check(map: &str, disk: &(impl Source + ?Sized)) -> Result<(), MapError> {
    let (size, ranges) = parse_map(map).ok_or(MapError::Format)?;
    let length = disk.size().get();
    if size != length {
        let disk = length;
        return Err(MapError::Size { map: size, disk });
    }
    let mut next = 0;
    for MappedRange { blocks, digest } in ranges {
        assert_zero(disk, next..blocks.start)?;
        let mut hasher = Hasher::new();
        read_blocks(disk, blocks.clone(), |_, bytes| {
            hasher.update(bytes);
            Ok(())
        })?;
        if hasher.finish() != digest {
            let (first, last) = (blocks.start, blocks.end - 1);
            return Err(MapError::Content { first, last });
        }
        next = blocks.end;
    }
    assert_zero(disk, next..length.div_ceil(u64::from(BLOCK.get())))
}

fn assert_zero(disk: &(impl Source + ?Sized), blocks: Range<u64>) -> Result<(), MapError> {
    let size = usize::try_from(BLOCK.get()).map_err(io::Error::other)?;
    let block = u64::from(BLOCK.get());
    let mut next = blocks.start;
    while next < blocks.end {
        let start = disk.skip_hole(next * block) / block;
        next = blocks.end.min(start + BLOCKS_PER_READ);
        read_blocks(disk, start..next, |first, bytes| {
            let mut pieces = (first..).zip(bytes.chunks(size));
            match pieces.find(|(_, piece)| !is_zero(piece)) {
                None => Ok(()),
                Some((block, _)) => Err(MapError::LeftOut { block }),
            }
        })?;
    }
    Ok(())
}

/// Reads a block range in chunks, passing each to `take` with the index of its first block. The
/// disk's last block may be partial.
fn read_blocks(
    disk: &(impl Source + ?Sized),
    blocks: Range<u64>,
    mut take: impl FnMut(u64, &[u8]) -> Result<(), MapError>,
) -> Result<(), MapError> {
    let (block, length) = (u64::from(BLOCK.get()), disk.size().get());
    let longest = blocks.end.saturating_sub(blocks.start).min(BLOCKS_PER_READ) * block;
    let mut buffer = vec![0; usize::try_from(longest).map_err(io::Error::other)?];
    let mut first = blocks.start;
    while first < blocks.end {
        let end = blocks.end.min(first + BLOCKS_PER_READ);
        let bytes = (end * block).min(length) - first * block;
        let buffer = &mut buffer[..usize::try_from(bytes).map_err(io::Error::other)?];
        disk.read_at(first * block, buffer)?;
        take(first, buffer)?;
        first = end;
    }
    Ok(())
}

/// Parses a map's disk size and ranges, which must be sorted and within the disk. The result is
/// rendered again and compared with the input, so that no text is silently ignored.
fn parse_map(map: &str) -> Option<(u64, Vec<MappedRange>)> {
    let between = |line: &str, before: &str, after: &str| {
        let inner = line.trim().strip_circumfix(before, after)?;
        Some(inner.trim().to_owned())
    };
    let mut size = None;
    let mut ranges = Vec::new();
    let mut list = String::new();
    for line in map.lines() {
        if let Some(number) = between(line, "<ImageSize>", "</ImageSize>") {
            size = Some(number.parse().ok()?);
        } else if let Some(range) = between(line, "<Range chksum=\"", "</Range>") {
            let (digest, blocks) = range.split_once("\"> ")?;
            let (first, last) = blocks.split_once('-').unwrap_or((blocks, blocks));
            let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
            let digest = digest.parse().ok()?;
            let blocks = first..last.checked_add(1)?;
            ranges.push(MappedRange { blocks, digest });
            // Writing to a `String` cannot fail.
            let _ = writeln!(list, "{line}");
        }
    }
    let size: u64 = size?;
    let mut next = 0;
    for MappedRange { blocks, .. } in &ranges {
        if blocks.start < next || blocks.is_empty() {
            return None;
        }
        next = blocks.end;
    }
    let all = size.div_ceil(u64::from(BLOCK.get()));
    let mapped = ranges
        .iter()
        .map(|range| range.blocks.end - range.blocks.start)
        .sum();
    (next <= all && render_map(size, mapped, &list) == map).then_some((size, ranges))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bmap::maps;
    use crate::disk::{DiskImage, Extent};
    use imgbuild_base::ByteSize;
    use proptest::prelude::*;
    use std::assert_matches;

    const LENGTH: u64 = 3 * 1_048_576 + 50;

    fn disk() -> DiskImage {
        let extents = [
            Extent::new(0, vec![1; 5000]),
            Extent::new(20_000, vec![2; 1_500_000]),
            Extent::new(LENGTH - 10, vec![3; 5]),
        ];
        DiskImage::new(ByteSize::bytes(LENGTH), extents).unwrap()
    }

    fn bytes() -> Vec<u8> {
        disk().bytes(0, usize::try_from(LENGTH).unwrap()).unwrap()
    }

    fn map() -> String {
        maps(&[&disk()]).remove(0)
    }

    #[test]
    fn map_verifies_against_its_disk() {
        check(&map(), &disk()).unwrap();
        check(&map(), bytes().as_slice()).unwrap();
    }

    #[test]
    fn detects_changed_blocks_unmapped_data_and_size_mismatch() {
        let mut other = bytes();
        other[1_000_000] ^= 1;
        let error = check(&map(), other.as_slice()).unwrap_err();
        assert_matches!(
            error,
            MapError::Content {
                first: 4,
                last: 371
            }
        );
        let mut other = bytes();
        other[500 * 4096 + 7] = 1;
        let error = check(&map(), other.as_slice()).unwrap_err();
        assert_matches!(error, MapError::LeftOut { block: 500 });
        let mut other = bytes();
        other.push(0);
        let error = check(&map(), other.as_slice()).unwrap_err();
        assert_matches!(error, MapError::Size { .. });
    }

    #[test]
    fn rejects_modified_or_malformed_maps() {
        let map = map();
        let last = map.rfind("    <Range").unwrap();
        let end = map.find("  </BlockMap>").unwrap();
        let cut = [&map[..last], &map[end..]].concat();
        let longer = map.replace("</bmap>", "</bmap>\n<!-- -->");
        for text in [
            cut.as_str(),
            &longer,
            "",
            "<bmap/>",
            &map.replace("4-371", "371-4"),
        ] {
            assert_matches!(check(text, &disk()), Err(MapError::Format), "{text}");
        }
    }

    proptest! {
        #[test]
        fn corrupt_maps_are_rejected_without_panicking(at in 0..1200_usize, with in "[ -~\n]{0,12}") {
            let map = map();
            let at = at.min(map.len());
            let end = (at + with.len()).min(map.len());
            let text = format!("{}{with}{}", &map[..at], &map[end..]);
            let same = text == map;
            prop_assert_eq!(check(&text, &disk()).is_ok(), same);
        }
    }
}
