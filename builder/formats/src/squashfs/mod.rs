//! Squashfs 4.0 images with zstd: what a layer is.
//!
//! [`write`] turns a [`Tree`] into an image, [`read`] turns an image back into a tree. Both
//! speak through `layout` and `inode`, where each on-disk structure is described once; `data` compresses
//! the bodies of files on all processors, `metadata` packs inodes and directories.
//!
//! What the writer promises:
//! - the image depends on the tree and the [`SquashOptions`] only, not on the number of threads;
//! - equal bodies are stored once, tails shorter than a block share fragment blocks;
//! - no more than 64 blocks are in flight, however large the tree.
//!
//! # What a damaged medium does
//!
//! Each compressed block is a zstd frame that ends with a checksum of its content (the low half
//! of XXH64, RFC 8878 3.1.1), which Linux, unsquashfs and [`read`] check: a flipped bit in it is
//! an input/output error, not other content. All inodes, directories and tables are such
//! frames, and so are all fragment blocks, for which space is left where they do not compress.
//! What has no checksum, and what protects it:
//! - *A whole block of a file that zstd cannot shrink* is stored as it is, because Linux refuses
//!   a frame that is longer than its block ([`Summary::unprotected`] counts them). In a Debian
//!   system these are parts of files that are compressed already and carry checksums of their
//!   own (kernel modules in xz). Otherwise only the layer's digest tells: `flash` reads back
//!   what it wrote, `verify` and `inspect` compare digests.
//! - *The superblock.* A wrong position, size, version or compressor leads to where nothing can
//!   be decompressed, so mounting fails. The flags, the time, and the number of inodes are for
//!   display only. The reference to the root can lead to another directory, in which the names
//!   that are looked for are missing; [`read`] refuses it.
//! - *Two bytes of header before each metadata block*, and *the lists of the tables' positions*.
//!   A wrong length or position leads into the midst of a frame. Linux takes a block that is
//!   wrongly said to be uncompressed as it is, which makes inodes and directories that it
//!   refuses; owners would be wrong, and lie therefore behind the bytes that such a block has.
//!
//! Left out, because nothing here needs it: extended attributes, hard links as such (entries
//! share their data instead), the NFS export table and directory indexes.
//!
//! Source: the Linux kernel's `Documentation/filesystems/squashfs.rst` and
//! `fs/squashfs/squashfs_fs.h`.

mod attributes;
mod codec;
mod data;
mod error;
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
pub use limits::ReadLimits;
pub use read::{check, read, read_where, read_with};
pub use write::write;

#[cfg(doc)]
use imgbuild_base::Tree;

/// How an image is written. Every field changes the bytes of the image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SquashOptions {
    /// Size of a data block.
    pub block_size: BlockSize,
    pub level: Level,
    /// The time the image claims to be made at; also the root directory's.
    pub epoch: Epoch,
}

impl SquashOptions {
    /// Blocks of 256 KiB at zstd level 9, which on a Debian root is six times as fast as
    /// level 15 and 4 % larger.
    #[must_use]
    pub const fn new(epoch: Epoch) -> Self {
        Self {
            block_size: BlockSize(18),
            level: Level(9),
            epoch,
        }
    }
}

/// A size of data blocks that squashfs knows: a power of two from 4 KiB to 1 MiB.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BlockSize(u8);

impl BlockSize {
    /// Takes a size in bytes.
    ///
    /// # Errors
    /// [`SquashWriteError::BlockSize`] when it is not a power of two from 4 KiB to 1 MiB.
    pub fn new(bytes: u32) -> Result<Self, SquashWriteError> {
        (12..=20)
            .find(|&log| 1_u32 << log == bytes)
            .map(Self)
            .ok_or(SquashWriteError::BlockSize(bytes))
    }

    /// The size in bytes.
    #[must_use]
    pub const fn bytes(self) -> u32 {
        1 << self.0
    }

    /// The size as a power of two.
    const fn log(self) -> u8 {
        self.0
    }
}

/// A zstd level from 1 (fast) to 22 (small).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Level(u8);

impl Level {
    /// Takes a level.
    ///
    /// # Errors
    /// [`SquashWriteError::Level`] when it is not from 1 to 22.
    pub fn new(level: u8) -> Result<Self, SquashWriteError> {
        (1..=22)
            .contains(&level)
            .then_some(Self(level))
            .ok_or(SquashWriteError::Level(level))
    }

    /// The level as zstd takes it.
    #[must_use]
    pub const fn get(self) -> i32 {
        self.0 as i32
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Length of the image with its padding to 4096 bytes.
    pub size: ByteSize,
    /// Sum of the lengths of all regular files.
    pub content: ByteSize,
    /// Bytes of content in blocks that have no checksum.
    pub unprotected: ByteSize,
    /// Inodes, the root included.
    pub inodes: u32,
    /// Regular files that share another one's data.
    pub duplicates: u32,
    /// Fragment blocks: each holds the ends of many files.
    pub fragments: u32,
}
