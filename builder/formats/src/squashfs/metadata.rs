//! Metadata tables, which are byte streams split into independently compressed 8 KiB blocks.

use super::SquashWriteError;
use super::codec::{Block, BlockCodec, BlockKind};
use super::layout::{METADATA, METADATA_RAW, MetadataRef};
use super::placement::shift_off_page_boundary;
use std::borrow::Cow;

/// Builds a metadata table incrementally.
pub(super) struct MetadataWriter<'a> {
    codec: &'a BlockCodec,
    stored: Vec<u8>,
    open: Vec<u8>,
    /// The table's offset in the image, if already known.
    position: Option<u64>,
    /// The end offset of each frame, relative to the start of the table.
    ends: Vec<u64>,
}

/// A metadata table in its on-disk form.
pub(super) struct StoredTable {
    pub(super) bytes: Vec<u8>,
    /// The end offset of each frame relative to the start of the table, for [`super::placement`].
    pub(super) ends: Vec<u64>,
}

impl<'a> MetadataWriter<'a> {
    pub(super) fn new(codec: &'a BlockCodec) -> Self {
        Self {
            codec,
            stored: Vec::new(),
            open: Vec::with_capacity(METADATA),
            position: None,
            ends: Vec::new(),
        }
    }

    /// Creates a writer for a table at image offset `position`.
    pub(super) fn at(codec: &'a BlockCodec, position: u64) -> Self {
        Self {
            position: Some(position),
            ..Self::new(codec)
        }
    }

    /// Returns a reference to the next byte to be written.
    pub(super) fn next_reference(&self) -> Result<MetadataRef, SquashWriteError> {
        let too_many = |_| SquashWriteError::TooMany {
            what: "bytes of metadata",
            limit: u32::MAX.into(),
        };
        Ok(MetadataRef {
            block: u32::try_from(self.stored.len()).map_err(too_many)?,
            offset: u16::try_from(self.open.len()).map_err(too_many)?,
        })
    }

    pub(super) fn push(&mut self, mut bytes: &[u8]) -> Result<(), SquashWriteError> {
        while !bytes.is_empty() {
            let (now, later) = bytes.split_at(bytes.len().min(METADATA - self.open.len()));
            self.open.extend(now);
            bytes = later;
            if self.open.len() == METADATA {
                self.close_block(METADATA)?;
            }
        }
        Ok(())
    }

    /// Finishes the current block, compressing it into at most `room` bytes.
    fn close_block(&mut self, room: usize) -> Result<(), SquashWriteError> {
        const HEADER: u64 = 2;
        let open = Cow::Borrowed(&self.open[..]);
        let mut block = self.codec.compress_block(open, BlockKind::Plain, room)?;
        if let (Block::Zstd(frame), Some(position)) = (&mut block, self.position) {
            shift_off_page_boundary(frame, position + self.stored.len() as u64 + HEADER);
            if frame.len() > room {
                block = Block::Raw(Cow::Borrowed(&self.open));
            }
        }
        let bytes = block.bytes();
        let length = u16::try_from(bytes.len()).unwrap_or(u16::MAX);
        let header = if block.is_raw() {
            length | METADATA_RAW
        } else {
            length
        };
        self.stored.extend(header.to_le_bytes());
        self.stored.extend(bytes);
        if !block.is_raw() {
            self.ends.push(self.stored.len() as u64);
        }
        self.open.clear();
        Ok(())
    }

    /// Finishes the table and returns its on-disk form.
    pub(super) fn finish(mut self) -> Result<StoredTable, SquashWriteError> {
        if !self.open.is_empty() {
            // Linux rejects metadata blocks larger than this, whether compressed or not.
            self.close_block(METADATA)?;
        }
        Ok(StoredTable {
            bytes: self.stored,
            ends: self.ends,
        })
    }
}

/// Builds a table that is located through a list of block offsets. Returns the bytes to write at
/// `position` and the image offset of the list.
///
/// Incompressible blocks of `entries` are stored raw, because unsquashfs rejects a frame that is
/// larger than the expected contents.
pub(super) fn lookup_table(
    codec: &BlockCodec,
    entries: &[u8],
    position: u64,
) -> Result<(Vec<u8>, u64), SquashWriteError> {
    let mut metadata = MetadataWriter::at(codec, position);
    let mut list = Vec::new();
    for block in entries.chunks(METADATA) {
        let at = position + u64::from(metadata.next_reference()?.block);
        list.extend(at.to_le_bytes());
        metadata.open.extend(block);
        metadata.close_block(block.len())?;
    }
    let mut stored = metadata.finish()?.bytes;
    let start = position + stored.len() as u64;
    stored.extend(list);
    Ok((stored, start))
}
