//! Resource limits for reading untrusted images.

use imgbuild_base::ByteSize;

/// The highest compression ratio expected of a large layer. Real ones are between 2 and 5.
const MAX_RATIO: u64 = 16;

/// Limits on the resources that reading an image may use. An image of a few kilobytes can expand to
/// any amount of zeros or any number of names, so each resource is limited separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadLimits {
    /// The total size of all distinct files, in bytes.
    pub content: u64,
    /// The decompressed size of each metadata table, in bytes.
    pub metadata: u64,
    /// The total number of directory entries.
    pub entries: u64,
    /// The combined length of all paths and symlink targets, in bytes.
    pub names: u64,
}

impl Default for ReadLimits {
    /// Limits for untrusted images: 384 MiB of content, 16 MiB per table, and 2^18 entries with 32
    /// MiB of names. A tree of that size needs less than 512 MiB of memory.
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
    /// Limits of 4 GiB of content and a million entries. These suit locally built layers and
    /// [`check`](super::check), which does not keep contents in memory.
    pub const GENEROUS: Self = Self {
        content: 4 << 30,
        metadata: 64 << 20,
        entries: 1 << 20,
        names: 128 << 20,
    };

    /// Raises the content limit in proportion to the size of an image, so that a large layer can be
    /// read while a small one still cannot expand without bound.
    pub fn scaled_to(self, image: ByteSize) -> Self {
        Self {
            content: self.content.max(image.get().saturating_mul(MAX_RATIO)),
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_limit_grows_with_the_image() {
        let limits = ReadLimits::default();
        assert_eq!(limits.scaled_to(ByteSize::mib(1)), limits);
        let large = limits.scaled_to(ByteSize::mib(300));
        assert!(large.content > 1 << 30);
    }
}
