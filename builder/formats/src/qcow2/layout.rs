//! On-disk qcow2 structures. All numbers are big-endian.

use crate::FileName;
use std::num::NonZeroU32;

/// The cluster size in bytes. 64 KiB is the `qemu-img create` default.
pub(super) const CLUSTER: usize = 1 << CLUSTER_BITS;
pub(super) const CLUSTER_BITS: u32 = 16;
/// The cluster size as a block size for block maps.
pub(super) const CLUSTER_BLOCK: NonZeroU32 =
    NonZeroU32::new(1 << CLUSTER_BITS).expect("more than nothing");
/// The cluster size as a `u64`, for offset arithmetic.
pub(super) const CLUSTER_BYTES: u64 = CLUSTER as u64;
/// The number of entries in an L2 table, which occupies one cluster.
pub(super) const L2_ENTRIES: u64 = CLUSTER_BYTES / 8;
/// The number of 16-bit entries in a refcount block, which occupies one cluster.
pub(super) const REFCOUNT_ENTRIES: usize = CLUSTER / 2;
/// The maximum disk size, given that QEMU limits L1 tables to 32 MiB.
pub(super) const LARGEST: u64 = (32 << 20) / 8 * L2_ENTRIES * CLUSTER_BYTES;
/// The disk size is a multiple of this many bytes.
pub(super) const SECTOR: u64 = 512;

pub(super) const MAGIC: [u8; 4] = *b"QFI\xfb";
pub(super) const VERSION: u32 = 3;
const HEADER_LENGTH: u32 = 104;
/// The base-2 logarithm of the refcount width in bits.
const REFCOUNT_ORDER: u32 = 4;
/// The header extension type for the backing file's format.
const BACKING_FORMAT: u32 = 0xE279_2ACA;

/// L1 or L2 entry flag meaning that the cluster has a refcount of exactly one.
pub(super) const COPIED: u64 = 1 << 63;
/// L2 entry flag for a compressed cluster.
pub(super) const COMPRESSED: u64 = 1 << 62;
/// The L2 entry for a cluster that reads as zeros regardless of the backing file.
pub(super) const ZERO: u64 = 1;

/// Returns the L2 entry for a compressed cluster of `length` bytes at `offset`. The bits above the
/// offset hold the number of additional 512-byte sectors that it spans.
pub(super) const fn compressed_entry(offset: u64, length: u64) -> u64 {
    let further = (offset + length - 1) / SECTOR - offset / SECTOR;
    COMPRESSED | further << (62 - (CLUSTER_BITS - 8)) | offset
}

/// The qcow2 header fields.
pub(super) struct Qcow2Header<'a> {
    /// The disk size in bytes, a multiple of the sector size.
    pub(super) size: u64,
    pub(super) l1_entries: u32,
    pub(super) l1_offset: u64,
    pub(super) refcount_offset: u64,
    pub(super) refcount_clusters: u32,
    /// The backing file, which is a qcow2 image in the same directory.
    pub(super) backing: Option<&'a FileName>,
}

impl Qcow2Header<'_> {
    /// Encodes the header, its extensions and the backing file name. The result is smaller than a
    /// cluster.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut extensions = Vec::new();
        if self.backing.is_some() {
            let format = b"qcow2";
            extensions.extend(BACKING_FORMAT.to_be_bytes());
            extensions.extend([0, 0, 0, 5]);
            extensions.extend(format);
            extensions.extend([0; 3]); // to a multiple of 8
        }
        extensions.extend([0; 8]); // the last extension
        let name = self.backing.map_or("", FileName::as_str).as_bytes();
        let name_length = u32::try_from(name.len()).unwrap_or(u32::MAX); // at most 100
        let name_offset = match name_length {
            0 => 0,
            _ => u64::from(HEADER_LENGTH) + extensions.len() as u64,
        };

        let mut bytes = Vec::with_capacity(256);
        bytes.extend(MAGIC);
        bytes.extend(VERSION.to_be_bytes());
        bytes.extend(name_offset.to_be_bytes());
        bytes.extend(name_length.to_be_bytes());
        bytes.extend(CLUSTER_BITS.to_be_bytes());
        bytes.extend(self.size.to_be_bytes());
        bytes.extend([0; 4]); // not encrypted
        bytes.extend(self.l1_entries.to_be_bytes());
        bytes.extend(self.l1_offset.to_be_bytes());
        bytes.extend(self.refcount_offset.to_be_bytes());
        bytes.extend(self.refcount_clusters.to_be_bytes());
        bytes.extend([0; 12]); // no snapshots
        bytes.extend([0; 24]); // no features that a reader must, may or should know
        bytes.extend(REFCOUNT_ORDER.to_be_bytes());
        bytes.extend(HEADER_LENGTH.to_be_bytes());
        bytes.extend(extensions);
        bytes.extend(name);
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compressed_entry_counts_additional_sectors() {
        for (offset, length, further) in [
            (0x1_0000, 512, 0),
            (0x1_0000, 513, 1),
            (0x1_01FF, 1, 0),
            (0x1_01FF, 2, 1),
            (0x1_0001, 57_344, 112),
        ] {
            let entry = compressed_entry(offset, length);
            assert_eq!(
                entry,
                1 << 62 | further << 54 | offset,
                "{length} bytes at {offset}"
            );
        }
    }

    #[test]
    fn header_points_to_the_backing_file_name() {
        let name = "base.qcow2".parse().unwrap();
        let mut header = Qcow2Header {
            size: 512,
            l1_entries: 1,
            l1_offset: 0,
            refcount_offset: 0,
            refcount_clusters: 1,
            backing: Some(&name),
        };
        let bytes = header.encode();
        assert_eq!(bytes[8..20], [0, 0, 0, 0, 0, 0, 0, 128, 0, 0, 0, 10]);
        assert_eq!(&bytes[128..], b"base.qcow2");
        header.backing = None;
        assert_eq!(header.encode()[8..20], [0; 12]);
        assert_eq!(header.encode().len(), 112);
    }
}
