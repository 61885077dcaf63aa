//! Low-level access to an image's stored blocks and tables.

use super::error::SquashReadError;
use super::layout::{FieldReader, METADATA, METADATA_RAW, MetadataRef, NONE_64, Superblock};
use crate::source::{Source, SourceRange};
use std::collections::HashMap;
use zstd::bulk::Decompressor;

/// The zstd frame magic (RFC 8878 3.1.1).
const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// An image source and a decompressor for its blocks.
pub(super) struct StoredImageBytes<'a> {
    image: SourceRange<&'a dyn Source>,
    decompressor: Decompressor<'static>,
}

/// A decompressed metadata table, with the position of each stored block within it.
pub(super) struct MetadataTable {
    bytes: Vec<u8>,
    blocks: HashMap<u32, usize>,
}

impl MetadataTable {
    /// Returns the bytes from `place` to the end of the table.
    pub(super) fn at(
        &self,
        place: MetadataRef,
        what: &'static str,
    ) -> Result<&[u8], SquashReadError> {
        let astray = SquashReadError::Astray {
            what,
            at: place.block.into(),
        };
        let Some(start) = self.blocks.get(&place.block) else {
            return Err(astray);
        };
        self.bytes
            .get(start + usize::from(place.offset)..)
            .ok_or(astray)
    }
}

impl<'a> StoredImageBytes<'a> {
    /// Opens the image, limited to the size given in its superblock.
    pub(super) fn new(
        image: &'a dyn Source,
        superblock: &Superblock,
    ) -> Result<Self, SquashReadError> {
        let image = SourceRange::new(image, 0..superblock.bytes_used).map_err(|_| {
            SquashReadError::Truncated {
                what: "the image: it is shorter than the size in its superblock",
            }
        })?;
        let decompressor = Decompressor::new().map_err(|error| SquashReadError::Block {
            what: "nothing",
            at: 0,
            reason: error.to_string(),
        })?;
        Ok(Self {
            image,
            decompressor,
        })
    }

    pub(super) fn bytes(
        &self,
        at: u64,
        length: usize,
        what: &'static str,
    ) -> Result<Vec<u8>, SquashReadError> {
        self.image
            .bytes(at, length)
            .map_err(|error| match error.kind() {
                std::io::ErrorKind::UnexpectedEof => SquashReadError::Astray { what, at },
                _ => medium_error(at, &error),
            })
    }

    /// Decompresses a block into at most `most` bytes.
    pub(super) fn decompress_block(
        &mut self,
        at: u64,
        length: usize,
        most: usize,
        what: &'static str,
    ) -> Result<Vec<u8>, SquashReadError> {
        let stored = self.bytes(at, length, what)?;
        let mut out = Vec::with_capacity(most);
        self.decompressor
            .decompress_to_buffer(&stored[..], &mut out)
            .map_err(|error| SquashReadError::Block {
                what,
                at,
                reason: error.to_string(),
            })?;
        Ok(out)
    }

    /// Reads one metadata block. Returns its contents and the offset of the next block.
    fn read_metadata_block(&mut self, at: u64) -> Result<(Vec<u8>, u64), SquashReadError> {
        let what = "a metadata block";
        let header = FieldReader::new(&self.bytes(at, 2, what)?, what).u16()?;
        let length = usize::from(header & !METADATA_RAW);
        let start = at.saturating_add(2);
        let bytes = if header & METADATA_RAW == 0 {
            self.decompress_block(start, length, METADATA, what)?
        } else {
            self.bytes(start, length, what)?
        };
        if header & METADATA_RAW != 0 && bytes.starts_with(&ZSTD_MAGIC) {
            return Err(SquashReadError::Block {
                what,
                at,
                reason: "it is compressed, but its header declares it as uncompressed".to_owned(),
            });
        }
        if bytes.is_empty() || bytes.len() > METADATA {
            return Err(SquashReadError::Block {
                what,
                at,
                reason: format!("{} bytes, expected 1 to {METADATA}", bytes.len()),
            });
        }
        Ok((bytes, start.saturating_add(length as u64)))
    }

    /// Reads the metadata blocks from `start` to `end`. All but the last must be full, and the last
    /// must finish exactly at `end`.
    pub(super) fn read_table(
        &mut self,
        start: u64,
        end: u64,
        limit: u64,
    ) -> Result<MetadataTable, SquashReadError> {
        let mut table = MetadataTable {
            bytes: Vec::new(),
            blocks: HashMap::new(),
        };
        let mut at = start;
        while at < end {
            let block = u32::try_from(at - start).map_err(|_| SquashReadError::TooLarge {
                what: "bytes of metadata",
                limit,
            })?;
            let (bytes, next) = self.read_metadata_block(at)?;
            table.blocks.insert(block, table.bytes.len());
            let full = bytes.len() == METADATA;
            if next > end || !full && next != end {
                return Err(SquashReadError::Astray {
                    what: "the end of a table",
                    at: next,
                });
            }
            table.bytes.extend(bytes);
            if table.bytes.len() as u64 > limit {
                return Err(SquashReadError::TooLarge {
                    what: "bytes of metadata",
                    limit,
                });
            }
            at = next;
        }
        Ok(table)
    }

    /// Reads a table of `length` bytes whose block offsets are listed at `list`. Also returns its
    /// start offset, which is `NONE_64` for an empty table.
    pub(super) fn lookup_table(
        &mut self,
        list: u64,
        length: usize,
        limit: u64,
    ) -> Result<(Vec<u8>, u64), SquashReadError> {
        let what = "a table's list of blocks";
        if length as u64 > limit {
            return Err(SquashReadError::TooLarge {
                what: "bytes of metadata",
                limit,
            });
        }
        if length == 0 {
            return Ok((Vec::new(), NONE_64));
        }
        let count = length.div_ceil(METADATA);
        let positions = self.bytes(list, count * 8, what)?;
        let mut positions = FieldReader::new(&positions, what);
        let mut table = Vec::new();
        let mut start = NONE_64;
        for _ in 0..count {
            let at = positions.u64()?;
            start = start.min(at);
            table.extend(self.read_metadata_block(at)?.0);
        }
        if table.len() != length {
            return Err(SquashReadError::Truncated { what: "a table" });
        }
        Ok((table, start))
    }
}

pub(super) fn medium_error(at: u64, error: &std::io::Error) -> SquashReadError {
    SquashReadError::Medium {
        at,
        reason: error.to_string(),
    }
}
