//! The list of a file's blocks.

use imgbuild_base::Digest;
use rayon::prelude::*;
use std::fmt;

/// Smaller files, in bytes, have no index and are always sent whole.
pub const MIN_INDEXED_SIZE: u64 = 1 << 20;

const HEADER: &str = "imgbuild-blocks 1 ";
/// In bytes. The agent splits its own kernel in the same way.
const PIECE_SIZE: usize = 128 << 10;

/// The first 64 bits of a block's SHA-256. After a collision, the file is merely sent whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BlockHash(u64);

impl BlockHash {
    pub(crate) fn of(block: &[u8]) -> Self {
        let mut start = [0; 8];
        start.copy_from_slice(&Digest::of(block).as_bytes()[..8]);
        Self(u64::from_be_bytes(start))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IndexedBlock {
    pub(crate) hash: BlockHash,
    pub(crate) offset: u64,
    pub(crate) length: u64,
}

impl IndexedBlock {
    fn parse(line: &str) -> Option<Self> {
        let (hash, range) = line.split_once(' ')?;
        let (offset, length) = range.split_once(' ')?;
        Some(Self {
            hash: BlockHash(u64::from_str_radix(hash, 16).ok()?),
            offset: offset.parse().ok()?,
            length: length.parse().ok()?,
        })
    }
}

/// Blocks that do not overlap, by offset. They need not cover the file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BlockIndex(pub(crate) Vec<IndexedBlock>);

impl BlockIndex {
    /// Splits a signed kernel into pieces of equal size. New layers change only its command line
    /// and signature, and move nothing. Returns `None` for a small file.
    pub fn of_signed_kernel(file: &[u8]) -> Option<Self> {
        let pieces = file.par_chunks(PIECE_SIZE).enumerate();
        let blocks = pieces.map(|(number, piece)| IndexedBlock {
            hash: BlockHash::of(piece),
            offset: (number * PIECE_SIZE) as u64,
            length: piece.len() as u64,
        });
        (file.len() as u64 >= MIN_INDEXED_SIZE).then(|| Self(blocks.collect()))
    }

    /// Parses the index at the start of `bytes`. Returns `None` if it is malformed, has an unknown
    /// version, or has a block that ends after `limit`.
    pub fn parse(bytes: &[u8], limit: u64) -> Option<Self> {
        let rest = bytes.strip_prefix(HEADER.as_bytes())?;
        let mut parts = rest.splitn(2, |byte| *byte == b'\n');
        let length: usize = str::from_utf8(parts.next()?).ok()?.parse().ok()?;
        let lines = str::from_utf8(parts.next()?.get(..length)?).ok()?.lines();
        let blocks: Vec<_> = lines.map(IndexedBlock::parse).collect::<Option<_>>()?;
        let end = blocks.iter().try_fold(0, |previous_end, block| {
            let end = block.offset.checked_add(block.length)?;
            (block.offset >= previous_end).then_some(end)
        })?;
        (end <= limit).then_some(Self(blocks))
    }
}

impl fmt::Display for BlockIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = |it: &IndexedBlock| format!("{:016x} {} {}\n", it.hash.0, it.offset, it.length);
        let lines: String = self.0.iter().map(line).collect();
        write!(f, "{HEADER}{}\n{lines}", lines.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_malformed_indexes() {
        let text = "imgbuild-blocks 1 45\n00000000000000ab 96 4\n00000000000000cd 100 7\n";
        let index = BlockIndex::parse(format!("{text}\0\0").as_bytes(), 107);
        assert_eq!(index.unwrap().to_string(), text);
        for (good, bad) in [
            ("blocks 1", "blocks 2"),
            ("45", "46"),
            ("ab", "ax"),
            ("96 4", "96 5"),
            ("100 7", "100 8"),
        ] {
            let text = text.replace(good, bad);
            assert_eq!(BlockIndex::parse(text.as_bytes(), 107), None, "{text}");
        }
    }
}
