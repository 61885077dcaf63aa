//! Errors from reading and writing squashfs images.

use std::io;

#[derive(Debug, thiserror::Error)]
pub enum SquashWriteError {
    #[error("{0} is not a valid block size: squashfs requires a power of two from 4096 to 1048576")]
    BlockSize(u32),
    #[error("{0} is not a zstd level: expected 1 to 22")]
    Level(u8),
    #[error("the parent directory of /{0} is missing from the tree")]
    NoParent(String),
    #[error("/{path} links to a target of {length} bytes: expected 1 to 4095")]
    Target {
        path: String,
        /// The target length in bytes.
        length: usize,
    },
    #[error("/{path} is device {major}:{minor}: squashfs supports at most 4095:1048575")]
    Device {
        path: String,
        major: u32,
        minor: u32,
    },
    #[error("the tree has too many {what} for squashfs: at most {limit}")]
    TooMany {
        /// The kind of item that exceeded the limit.
        what: &'static str,
        /// The maximum allowed count.
        limit: u64,
    },
    #[error("compressing a block: {0}")]
    Compress(String),
    #[error("writing the squashfs image: {0}")]
    Io(#[from] io::Error),
}

/// An error from reading a squashfs image.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SquashReadError {
    #[error("not a squashfs image: it starts with {found:#010x}, not with \"hsqs\"")]
    NotSquashfs {
        /// The first four bytes as a little-endian number.
        found: u32,
    },
    #[error("unsupported squashfs image: its {what} is {found}, expected {expected}")]
    Unsupported {
        what: &'static str,
        found: u64,
        /// The supported value.
        expected: u64,
    },
    #[error(
        "cannot read this squashfs image: it has an inode of type {kind}; expected \
         directories, files, symbolic links and character devices"
    )]
    Kind { kind: u16 },
    #[error("the squashfs image is truncated or damaged: bytes are missing in {what}")]
    Truncated { what: &'static str },
    #[error("the squashfs image cannot be read at byte {at}: {reason}")]
    Medium { at: u64, reason: String },
    #[error("the squashfs image is damaged: {what} at {at} is not where it should be")]
    Astray { what: &'static str, at: u64 },
    #[error("the squashfs image is damaged: {what} at byte {at} does not decompress: {reason}")]
    Block {
        what: &'static str,
        at: u64,
        reason: String,
    },
    /// The image exceeds the [`Limits`](super::ReadLimits).
    #[error("the squashfs image is too large: it has more than {limit} {what}")]
    TooLarge {
        /// The kind of item that exceeded the limit.
        what: &'static str,
        limit: u64,
    },
    #[error("the squashfs image is damaged: directory /{path} appears twice")]
    Loop { path: String },
    #[error(
        "the squashfs image has an entry {name:?} in /{directory}, which is not a valid file name"
    )]
    Name { directory: String, name: String },
    #[error(
        "the target of the symbolic link /{path} in the squashfs image is not UTF-8, or longer \
         than 4095 bytes"
    )]
    Target { path: String },
}
