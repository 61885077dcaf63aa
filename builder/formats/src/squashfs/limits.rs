//! Limits for reading images from anywhere.

/// What an image may cost at most. An image of some kilobytes can be made to hold any amount of
/// zeros and any number of names, so each has its own limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadLimits {
    /// Bytes of all different files together.
    pub content: u64,
    /// Bytes of each metadata table, decompressed.
    pub metadata: u64,
    /// Entries in all directories.
    pub entries: u64,
    /// Bytes of all paths and of the targets of all links together.
    pub names: u64,
}

impl Default for ReadLimits {
    /// For images from anywhere: 384 MiB of content, 16 MiB for a table, 2^18 entries with
    /// 32 MiB of names. A tree of that size takes less than 512 MiB of memory.
    fn default() -> Self {
        Self {
            content: 384 << 20,
            metadata: 16 << 20,
            entries: 1 << 18,
            names: 32 << 20,
        }
    }
}

impl ReadLimits {
    /// For layers that were made here, and for [`check`](super::check), which keeps no content: 4 GiB of it,
    /// and a million entries.
    pub const GENEROUS: Self = Self {
        content: 4 << 30,
        metadata: 64 << 20,
        entries: 1 << 20,
        names: 128 << 20,
    };
}
