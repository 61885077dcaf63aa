//! Errors from assembling and inspecting GRUB.

/// The memory from 0x9000 to 0x78000, which the decompressor and payload must fit in.
pub(super) const LARGEST: usize = 0x78000 - 0x9000;

/// An error from assembling a loader or parsing a core image.
#[derive(Debug, thiserror::Error)]
pub enum GrubError {
    #[error("GRUB's i386-pc directory has no {0}")]
    Missing(String),
    #[error("GRUB's {file} is not as expected: {what}")]
    Unexpected {
        file: &'static str,
        what: &'static str,
    },
    #[error("GRUB's kernel.img is not an ELF file: {0}")]
    Kernel(#[from] object::Error),
    #[error("GRUB's core is {size} bytes with these modules, but the limit is {LARGEST}")]
    TooLarge { size: usize },
    #[error("compressing GRUB's payload: {0}")]
    Lzma(#[from] liblzma::stream::Error),
    #[error("GRUB's payload: {0}")]
    Stream(#[from] std::io::Error),
    /// The core does not match the format produced by [`assemble`](super::assemble) or
    /// `grub-mkimage`.
    #[error("GRUB's core is damaged: {0}")]
    Damaged(&'static str),
}
