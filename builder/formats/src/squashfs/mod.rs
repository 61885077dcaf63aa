//! Squashfs 4.0 images with zstd compression, the format used for layers.
//!
//! [`write`] converts a [`Tree`] to an image, and [`read`] converts it back. Both use the on-disk
//! structures defined in `layout` and `inode`. `data` compresses file bodies in parallel, and
//! `metadata` packs inodes and directories. [`write_indexed`] also appends the list of blocks from
//! which nodes [assemble later layers](crate::delta).
//!
//! The writer guarantees that:
//! - the image depends only on the tree and the [`SquashOptions`], not on the thread count;
//! - identical bodies are stored once, and tails shorter than a block share fragment blocks;
//! - at most 64 blocks are in flight, regardless of the tree's size.
//!
//! # What a damaged medium does
//!
//! Each compressed block is a zstd frame that ends with a content checksum (the low half of XXH64,
//! RFC 8878 3.1.1). Linux, unsquashfs and [`read`] all verify it, so a flipped bit causes an I/O
//! error rather than wrong data. All inodes, directories and tables are stored in such frames. So
//! are all fragment blocks, which reserve space for the frame in case they do not compress. The
//! following parts have no checksum:
//! - *Full file blocks that zstd cannot shrink* are stored raw, because Linux rejects a frame that
//!   is larger than its block ([`Summary::unprotected`] counts them). On a Debian system, they
//!   belong to compressed files that have their own checksums, such as xz kernel modules.
//!   Otherwise, only the layer digest detects corruption: `flash` reads back what it wrote, and
//!   `verify` and `inspect` compare digests.
//! - *The superblock.* A wrong offset, size, version or compressor makes decompression fail, so the
//!   image does not mount. The flags, time and inode count are only informational. A corrupt root
//!   reference can point to a different directory, where lookups then fail. [`read`] rejects this.
//! - *The two-byte header of each metadata block* and *the lists of table block offsets*. A wrong
//!   length or offset lands in the middle of a frame. If a block is wrongly flagged as
//!   uncompressed, Linux uses its raw bytes, which yield inodes and directories that it rejects.
//!   Owner IDs would be silently wrong, so they are placed beyond the length of such a block.
//!
//! Unsupported because they are not needed: extended attributes other than capabilities, real hard
//! links (entries share their data instead), the NFS export table and directory indexes.
//!
//! Source: the Linux kernel's `Documentation/filesystems/squashfs.rst` and
//! `fs/squashfs/squashfs_fs.h`.

mod attributes;
mod codec;
mod data;
mod error;
mod index;
mod inode;
mod layout;
mod limits;
mod metadata;
mod placement;
mod read;
mod stored;
mod write;

#[cfg(test)]
mod damage;
#[cfg(test)]
mod tests;

use imgbuild_base::{ByteSize, Epoch};

pub use error::{SquashReadError, SquashWriteError};
pub use index::{read_index, write_indexed};
pub use limits::ReadLimits;
pub use read::{check, read, read_where, read_with};
pub use write::write;

#[cfg(doc)]
use imgbuild_base::Tree;

/// Options for writing an image. Every field affects the output bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SquashOptions {
    pub block_size: BlockSize,
    pub level: Level,
    /// The creation time recorded in the image, which is also the root directory's mtime.
    pub epoch: Epoch,
}

impl SquashOptions {
    /// Uses 256 KiB blocks and zstd level 9. On a Debian root, that is six times as fast as level
    /// 15 and 4% larger.
    pub const fn new(epoch: Epoch) -> Self {
        Self {
            block_size: BlockSize(18),
            level: Level(9),
            epoch,
        }
    }
}

/// A valid squashfs data block size, which is a power of two from 4 KiB to 1 MiB.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BlockSize(u8);

impl BlockSize {
    /// Creates a block size from a number of bytes.
    ///
    /// # Errors
    /// Returns [`SquashWriteError::BlockSize`] unless `bytes` is a power of two from 4 KiB to 1
    /// MiB.
    pub fn new(bytes: u32) -> Result<Self, SquashWriteError> {
        (12..=20)
            .find(|&log| 1_u32 << log == bytes)
            .map(Self)
            .ok_or(SquashWriteError::BlockSize(bytes))
    }

    /// Returns the size in bytes.
    pub const fn bytes(self) -> u32 {
        1 << self.0
    }

    /// Returns the base-2 logarithm of the size.
    const fn log(self) -> u8 {
        self.0
    }
}

/// A zstd level from 1 (fast) to 22 (small).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Level(u8);

impl Level {
    /// Validates a compression level.
    ///
    /// # Errors
    /// Returns [`SquashWriteError::Level`] if `level` is outside 1 to 22.
    pub fn new(level: u8) -> Result<Self, SquashWriteError> {
        (1..=22)
            .contains(&level)
            .then_some(Self(level))
            .ok_or(SquashWriteError::Level(level))
    }

    /// Returns the level as the `i32` that zstd expects.
    pub const fn get(self) -> i32 {
        self.0 as i32
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// The image size, including padding to a multiple of 4096 bytes.
    pub size: ByteSize,
    /// The total size of all regular files.
    pub content: ByteSize,
    /// The amount of content in blocks without a checksum.
    pub unprotected: ByteSize,
    /// The number of inodes, including the root.
    pub inodes: u32,
    /// The number of regular files that share their data with an earlier file.
    pub duplicates: u32,
    /// The number of fragment blocks, each of which holds the tails of many files.
    pub fragments: u32,
}
