//! streamOptimized VMDK, VMware's disk image format for distribution.
//!
//! [`write()`] splits the disk into 64 KiB grains and compresses the nonzero ones. It writes
//! sequentially and never seeks. VMware and VirtualBox can import the result, QEMU can open it
//! directly, and an [appliance](crate::ova) embeds one.
//!
//! The file layout, in 512-byte sectors. Each part starts on a sector boundary:
//!
//! | where | what |
//! |---|---|
//! | 0 | sparse header, which says that the directory is named at the end |
//! | 1 to 20 | descriptor: text with the disk's size, geometry and content id |
//! | from 128 on, in the disk's order | grains: a marker of 12 bytes with the grain's sector on the disk and its length in the file, then zlib data |
//! | after the grains of each 32 MiB | a marker, then the grain table that says where they lie |
//! | then | a marker, then the grain directory: where the tables lie |
//! | at the end | a marker, the footer, which is the header with the directory's place, and the end-of-stream marker |
//!
//! The disk size is rounded up to whole grains, as the specification requires. Memory use is at
//! most 32 MiB for grains in flight, plus 4 bytes per 32 MiB of disk.
//!
//! Source: VMware's "Virtual Disk Format 5.0" (also published as 1.1).

mod layout;
mod write;

use imgbuild_base::Digest;
use std::fmt;
use std::io;

pub use write::{rounded, write};

#[derive(Debug, thiserror::Error)]
pub enum VmdkWriteError {
    #[error("a disk of {0} bytes is too large for VMDK: expected less than 2 TiB")]
    TooLarge(u64),
    #[error("writing the VMDK image: {0}")]
    Io(#[from] io::Error),
}

/// The `ddb.longContentID` that identifies a disk's contents. Its last eight digits are the CID.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct ContentId([u8; 16]);

impl ContentId {
    /// Derives the ID from the first 128 bits of the disk's SHA-256, avoiding the two reserved CIDs
    /// that mean "none" and "not yet written to".
    pub fn derived(disk: Digest) -> Self {
        let mut bytes = [0; 16];
        bytes.copy_from_slice(&disk.as_bytes()[..16]);
        if bytes[12..] >= [0xFF, 0xFF, 0xFF, 0xFE][..] {
            bytes[12] = 0;
        }
        Self(bytes)
    }

    /// Returns the CID as eight hexadecimal digits.
    fn short(self) -> String {
        self.to_string()[24..].to_owned()
    }
}

impl fmt::Display for ContentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for ContentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ContentId({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_id_avoids_reserved_values() {
        let id = ContentId::derived(Digest::of(b"disk"));
        assert_eq!(id.to_string(), Digest::of(b"disk").to_string()[..32]);
        assert_eq!(id.short(), id.to_string()[24..]);
        for (last, cid) in [
            ("fffffffd", "fffffffd"),
            ("fffffffe", "00fffffe"),
            ("ffffffff", "00ffffff"),
        ] {
            let digest = format!("{}{last}{}", "1".repeat(24), "2".repeat(32));
            assert_eq!(ContentId::derived(digest.parse().unwrap()).short(), cid);
        }
    }
}
