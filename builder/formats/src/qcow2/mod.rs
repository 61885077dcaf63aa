//! QEMU's qcow2 disk image format, version 3, with deflate-compressed clusters.
//!
//! [`write()`] writes a whole disk. [`write_thin`] writes only the differences from a base disk,
//! which becomes the backing file. QEMU 1.1 and later can read both, and so can [`Qcow2Reader`].
//!
//! The file layout, in 64 KiB clusters:
//!
//! | where | what |
//! |---|---|
//! | 0 | header, the backing file's format and name |
//! | then, in the disk's order | data: a cluster as it is, or several deflated ones, each beginning where the last one ended |
//! | after the data of each 512 MiB | the L2 table that says where those clusters lie |
//! | then | the L1 table: where the L2 tables lie |
//! | at the end | refcount blocks and the refcount table: what is in use, and how often |
//!
//! Unmapped and all-zero clusters take no space. A cluster is compressed only if that saves at
//! least an eighth of its size, and it does not look compressed already.
//! Incompressible runs therefore stay contiguous and can be read
//! without inflating, and the file is never larger than the disk plus its tables. The header is
//! written last, so an interrupted write does not look like a valid image.
//!
//! Memory use is at most 32 MiB for clusters in flight, plus 2 bytes per file cluster and 8 bytes
//! per 512 MiB of disk.
//!
//! Source: QEMU's `docs/interop/qcow2.txt`. The 4 KiB limit on the deflate window comes from QEMU's
//! `block/qcow2-threads.c`.

mod layout;
mod read;
mod write;

use std::io;

pub use read::{Qcow2Reader, is_qcow2};
pub use write::{write, write_thin};

#[derive(Debug, thiserror::Error)]
pub enum Qcow2WriteError {
    #[error("a disk of {0} bytes is too large for qcow2: expected at most 2 PiB")]
    TooLarge(u64),
    #[error("writing the qcow2 image: {0}")]
    Io(#[from] io::Error),
}
