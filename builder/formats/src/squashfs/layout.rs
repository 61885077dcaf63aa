//! On-disk squashfs 4.0 structures, shared by the reader and writer.
//!
//! All numbers are little-endian. An image consists of the superblock, data and fragment blocks,
//! inode table, directory table, fragment table, ID table, attribute table and padding, in that
//! order.

use super::error::SquashReadError;

/// The superblock size in bytes.
pub(super) const SUPERBLOCK: usize = 96;
/// The image is padded to a multiple of this size so that it can be loop-mounted.
pub(super) const PADDING: u64 = 4096;
/// The uncompressed size of a metadata block in bytes.
pub(super) const METADATA: usize = 8192;
/// Flag in a metadata block header that marks the block as uncompressed.
pub(super) const METADATA_RAW: u16 = 1 << 15;
/// Flag in a data or fragment block's size that marks the block as uncompressed.
pub(super) const DATA_RAW: u32 = 1 << 24;
/// Marks an absent table, fragment or attribute.
pub(super) const NONE_64: u64 = u64::MAX;
/// The 32-bit equivalent of [`NONE_64`].
pub(super) const NONE_32: u32 = u32::MAX;
/// The size of a fragment table entry in bytes.
pub(super) const FRAGMENT: usize = 16;
/// The maximum number of entries per directory header.
pub(super) const HEADER_ENTRIES: usize = 256;
/// The amount added to a directory's size for `.` and `..`, which are not stored.
pub(super) const DOTS: u32 = 3;

const MAGIC: u32 = u32::from_le_bytes(*b"hsqs");
const ZSTD: u16 = 6;
/// Superblock flags: files of any size may use fragments, and duplicates are removed.
const FLAGS: u16 = 0x0020 | 0x0040;
const FLAG_NO_FRAGMENTS: u16 = 0x0010;
const FLAG_NO_ATTRIBUTES: u16 = 0x0200;

/// Reads little-endian fields from the front of a byte slice.
pub(super) struct FieldReader<'a> {
    rest: &'a [u8],
    what: &'static str,
}

impl<'a> FieldReader<'a> {
    pub(super) const fn new(rest: &'a [u8], what: &'static str) -> Self {
        Self { rest, what }
    }

    pub(super) fn bytes(&mut self, count: usize) -> Result<&'a [u8], SquashReadError> {
        let (taken, rest) = self
            .rest
            .split_at_checked(count)
            .ok_or(SquashReadError::Truncated { what: self.what })?;
        self.rest = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], SquashReadError> {
        let taken = self.bytes(N)?;
        taken
            .try_into()
            .map_err(|_| SquashReadError::Truncated { what: self.what })
    }

    pub(super) fn u16(&mut self) -> Result<u16, SquashReadError> {
        self.array().map(u16::from_le_bytes)
    }

    pub(super) fn u32(&mut self) -> Result<u32, SquashReadError> {
        self.array().map(u32::from_le_bytes)
    }

    pub(super) fn u64(&mut self) -> Result<u64, SquashReadError> {
        self.array().map(u64::from_le_bytes)
    }
}

/// A position in a metadata table. `block` is the stored block's byte offset from the start of the
/// table, and `offset` is relative to the decompressed block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct MetadataRef {
    pub(super) block: u32,
    pub(super) offset: u16,
}

impl MetadataRef {
    pub(super) fn encode(self) -> u64 {
        u64::from(self.block) << 16 | u64::from(self.offset)
    }

    pub(super) fn decode(raw: u64) -> Result<Self, SquashReadError> {
        let block = u32::try_from(raw >> 16).map_err(|_| SquashReadError::Astray {
            what: "an inode",
            at: raw,
        })?;
        let [low, high, ..] = raw.to_le_bytes();
        Ok(Self {
            block,
            offset: u16::from_le_bytes([low, high]),
        })
    }
}

/// The variable fields of the 96-byte superblock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Superblock {
    pub(super) inodes: u32,
    pub(super) mtime: u32,
    pub(super) block_log: u8,
    pub(super) fragments: u32,
    pub(super) ids: u16,
    pub(super) root: MetadataRef,
    pub(super) bytes_used: u64,
    pub(super) id_table: u64,
    pub(super) inode_table: u64,
    pub(super) directory_table: u64,
    pub(super) fragment_table: u64,
    /// [`NONE_64`] if no file has extended attributes.
    pub(super) attribute_table: u64,
}

impl Superblock {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut flags = FLAGS;
        if self.fragments == 0 {
            flags |= FLAG_NO_FRAGMENTS;
        }
        if self.attribute_table == NONE_64 {
            flags |= FLAG_NO_ATTRIBUTES;
        }
        let mut out = Vec::with_capacity(SUPERBLOCK);
        for number in [
            MAGIC,
            self.inodes,
            self.mtime,
            1 << self.block_log,
            self.fragments,
        ] {
            out.extend(number.to_le_bytes());
        }
        for number in [ZSTD, self.block_log.into(), flags, self.ids, 4, 0] {
            out.extend(number.to_le_bytes());
        }
        for number in [
            self.root.encode(),
            self.bytes_used,
            self.id_table,
            self.attribute_table,
            self.inode_table,
            self.directory_table,
            self.fragment_table,
            NONE_64, // NFS export
        ] {
            out.extend(number.to_le_bytes());
        }
        out
    }

    pub(super) fn decode(image: &[u8]) -> Result<Self, SquashReadError> {
        let fields = &mut FieldReader::new(image, "the superblock");
        let magic = fields.u32()?;
        if magic != MAGIC {
            return Err(SquashReadError::NotSquashfs { found: magic });
        }
        let [inodes, mtime, block_size, fragments] =
            [fields.u32()?, fields.u32()?, fields.u32()?, fields.u32()?];
        let [compressor, block_log, _flags, ids, major, minor] = [
            fields.u16()?,
            fields.u16()?,
            fields.u16()?,
            fields.u16()?,
            fields.u16()?,
            fields.u16()?,
        ];
        let expect = |what, found: u64, expected: u64| {
            if found == expected {
                Ok(())
            } else {
                Err(SquashReadError::Unsupported {
                    what,
                    found,
                    expected,
                })
            }
        };
        expect("major version", major.into(), 4)?;
        expect("minor version", minor.into(), 0)?;
        expect("compressor (6 is zstd)", compressor.into(), ZSTD.into())?;
        let block_log = u8::try_from(block_log)
            .ok()
            .filter(|log| (12..=20).contains(log))
            .ok_or(SquashReadError::Unsupported {
                what: "block size as a power of two",
                found: block_log.into(),
                expected: 18,
            })?;
        expect("block size", block_size.into(), 1 << block_log)?;
        let root = MetadataRef::decode(fields.u64()?)?;
        let [bytes_used, id_table, attribute_table, inode_table] =
            [fields.u64()?, fields.u64()?, fields.u64()?, fields.u64()?];
        Ok(Self {
            inodes,
            mtime,
            block_log,
            fragments,
            ids,
            root,
            bytes_used,
            id_table,
            inode_table,
            directory_table: fields.u64()?,
            fragment_table: fields.u64()?,
            attribute_table,
        })
    }
}
