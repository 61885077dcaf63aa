//! A compressed block, as it is in a file.

/// A block as it stands in the file.
pub(super) struct CompressedBlock {
    pub(super) bytes: Vec<u8>,
    pub(super) sizes: Sizes,
}

/// How long a block is, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sizes {
    /// In the file, without what fills it up to a multiple of four.
    pub(super) packed: u64,
    pub(super) raw: u64,
}
