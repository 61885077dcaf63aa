//! Compressed blocks and their sizes.

/// A block as stored in the compressed file.
pub(super) struct CompressedBlock {
    pub(super) bytes: Vec<u8>,
    pub(super) sizes: BlockSizes,
}

/// A block's compressed and uncompressed sizes, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BlockSizes {
    /// The size in the file, excluding padding to a multiple of four.
    pub(super) packed: u64,
    pub(super) raw: u64,
}
