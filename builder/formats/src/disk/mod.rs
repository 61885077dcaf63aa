//! A sparse in-memory disk image, consisting of a size and the few regions that are not zero.
//!
//! The modules that lay out a disk ([`crate::fat`], [`crate::gpt`], [`crate::mbr`]) produce
//! [`Extent`]s. A [`DiskImage`] checks that these fit together. It can then be written to a sparse
//! file ([`DiskImage::write_sparse`]), hashed ([`DiskImage::digest`], or [`digests`] for images
//! with a shared prefix), streamed ([`DiskImage::reader`]) or accessed by range
//! ([`DiskImage::window`]) any number of times. Contents are never copied: an extent holds a
//! [`Bytes`] slice, which may point into a memory-mapped store object.

mod cell;
mod digest;
mod direct;
mod emit;
mod ranges;
mod reader;
mod window;

pub use cell::is_zero;
pub use digest::{PrefixDigest, digests};
pub(crate) use ranges::merge_ranges;
pub use reader::DiskReader;
pub use window::DiskWindow;
pub(crate) use window::pad_with_zeros;

use bytes::Bytes;
use imgbuild_base::{Body, ByteSize, Digest};
use std::fmt;
use std::ops::Range;

/// The sector size in bytes, which is the unit of partition tables. All supported media use 512.
pub const SECTOR: u64 = 512;

/// A run of bytes at an offset.
#[derive(Clone, PartialEq, Eq)]
pub struct Extent {
    /// The byte offset from the start of the disk, or from the start of the volume before
    /// [`Extent::shifted`] is applied.
    pub offset: u64,
    pub bytes: Bytes,
    /// The digest of `bytes`, if already known.
    known: Option<Digest>,
}

impl Extent {
    /// Creates an extent of `bytes` at `offset`.
    pub fn new(offset: u64, bytes: impl Into<Bytes>) -> Self {
        let bytes = bytes.into();
        Self {
            offset,
            bytes,
            known: None,
        }
    }

    /// Creates an extent from a file's contents, reusing its digest.
    pub fn of(offset: u64, body: &Body) -> Self {
        Self {
            offset,
            bytes: body.bytes().clone(),
            known: Some(body.digest()),
        }
    }

    /// Returns the SHA-256 of the contents, reusing the known digest if there is one.
    pub fn digest(&self) -> Digest {
        self.known.unwrap_or_else(|| Digest::of(&self.bytes))
    }

    /// Moves the extent forward by `by` bytes, converting a volume offset to a disk offset. The
    /// offset saturates on overflow, and [`DiskImage::new`] then rejects the extent.
    pub fn shifted(self, by: u64) -> Self {
        Self {
            offset: self.offset.saturating_add(by),
            ..self
        }
    }

    fn length(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Returns the exclusive end offset. Only called on validated extents.
    fn end(&self) -> u64 {
        self.offset.saturating_add(self.length())
    }
}

impl fmt::Debug for Extent {
    /// Omits the contents, which may be key material.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Extent({} bytes at {})", self.bytes.len(), self.offset)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DiskError {
    #[error(
        "{length} bytes at offset {offset} do not fit on a disk of {size} bytes: make the disk larger"
    )]
    Outside {
        offset: u64,
        length: u64,
        /// The disk size in bytes.
        size: u64,
    },
    #[error("the extent from offset {first} to {first_end} overlaps the one at {second}")]
    Overlap {
        /// The start offset of the first extent.
        first: u64,
        /// The exclusive end offset of the first extent.
        first_end: u64,
        /// The start offset of the second extent.
        second: u64,
    },
}

/// A disk of a given size with sorted, non-overlapping, in-bounds extents. Bytes outside the
/// extents are zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskImage {
    size: ByteSize,
    extents: Vec<Extent>,
}

impl DiskImage {
    /// Sorts and validates the extents, dropping empty ones.
    ///
    /// # Errors
    /// Returns [`DiskError`] if extents overlap or extend past the end of the disk.
    pub fn new(
        size: ByteSize,
        extents: impl IntoIterator<Item = Extent>,
    ) -> Result<Self, DiskError> {
        let mut extents: Vec<Extent> = extents
            .into_iter()
            .filter(|extent| !extent.bytes.is_empty())
            .collect();
        extents.sort_by_key(|extent| extent.offset);
        for extent in &extents {
            let end = extent.offset.checked_add(extent.length());
            if end.is_none_or(|end| end > size.get()) {
                return Err(DiskError::Outside {
                    offset: extent.offset,
                    length: extent.length(),
                    size: size.get(),
                });
            }
        }
        for [first, second] in extents.array_windows() {
            if first.end() > second.offset {
                return Err(DiskError::Overlap {
                    first: first.offset,
                    first_end: first.end(),
                    second: second.offset,
                });
            }
        }
        Ok(Self { size, extents })
    }

    /// Returns the total size, including holes.
    pub const fn size(&self) -> ByteSize {
        self.size
    }

    /// Returns the extents, sorted by offset.
    pub fn extents(&self) -> &[Extent] {
        &self.extents
    }

    /// Returns the combined size of the extents, which is an upper bound on the bytes to write.
    pub fn content(&self) -> ByteSize {
        ByteSize::bytes(self.extents.iter().map(Extent::length).sum())
    }

    /// Returns the block map: the ranges of `block`-sized blocks that must be copied to reproduce
    /// the disk. Ranges are 0-based and half-open, and adjacent ones are merged. Zeros inside an
    /// extent count as data.
    pub fn mapped_blocks(&self, block: std::num::NonZeroU32) -> Vec<Range<u64>> {
        let block = u64::from(block.get());
        let touched = |extent: &Extent| extent.offset / block..extent.end().div_ceil(block);
        merge_ranges(self.extents.iter().map(touched).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn image(size: u64, extents: &[(u64, &'static str)]) -> Result<DiskImage, DiskError> {
        let extents = extents
            .iter()
            .map(|&(offset, text)| Extent::new(offset, text));
        DiskImage::new(ByteSize::bytes(size), extents)
    }

    #[test]
    fn extents_are_sorted_and_empty_ones_dropped() {
        let image = image(10, &[(6, "cd"), (5, ""), (1, "ab"), (3, "x")]).unwrap();
        let offsets: Vec<u64> = image.extents().iter().map(|extent| extent.offset).collect();
        assert_eq!(offsets, [1, 3, 6]);
        assert_eq!(image.content(), ByteSize::bytes(5));
    }

    #[test]
    fn rejects_overlapping_and_out_of_bounds_extents() {
        assert_eq!(
            image(10, &[(1, "abc"), (3, "x")]),
            Err(DiskError::Overlap {
                first: 1,
                first_end: 4,
                second: 3
            })
        );
        let far = Extent::new(u64::MAX - 1, "abc");
        assert_matches!(
            DiskImage::new(ByteSize::bytes(10), [far]),
            Err(DiskError::Outside { length: 3, .. })
        );
        assert_matches!(
            image(10, &[(8, "abc")]),
            Err(DiskError::Outside {
                offset: 8,
                length: 3,
                size: 10
            })
        );
    }

    #[test]
    fn block_map_merges_adjacent_ranges() {
        let image = image(40, &[(1, "a"), (5, "b"), (14, "abc"), (30, "x")]).unwrap();
        let blocks = image.mapped_blocks(std::num::NonZeroU32::new(4).unwrap());
        assert_eq!(blocks, [0..2, 3..5, 7..8]);
    }
}
