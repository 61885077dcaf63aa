//! Writes large regions while bypassing the page cache.
//!
//! A buffered write makes the kernel allocate memory, copy the data and keep it cached, although
//! images are rarely read back. Direct writes (open(2), `O_DIRECT`) go straight to the disk, but
//! must be page-aligned both in the file and in memory. File systems without `O_DIRECT` fall back
//! to buffered writes.

use fs_err::File;
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use std::io::{self, ErrorKind, Seek, SeekFrom, Write};
use std::ops::Range;

/// The alignment for direct writes. No disk has larger sectors.
const PAGE: usize = 4096;

/// The size of each write, and the minimum length that is worth writing directly.
const PIECE: usize = 1 << 20;

/// Returns the page-aligned part of `bytes` to write directly, given that `bytes` starts at file
/// offset `offset`. The range is empty if that part is too short.
pub(super) fn aligned_range(offset: u64, bytes: &[u8]) -> Range<usize> {
    let page = PAGE as u64;
    let lead = usize::try_from(offset.next_multiple_of(page) - offset).unwrap_or(PAGE);
    let length = bytes.len().saturating_sub(lead) / PAGE * PAGE;
    match length {
        PIECE.. => lead..lead + length,
        _ => 0..0,
    }
}

/// Writes each part at its offset, using direct I/O if the file system supports it.
pub(super) fn write_parts(mut file: &File, parts: &[(u64, &[u8])]) -> io::Result<()> {
    if parts.is_empty() {
        return Ok(());
    }
    let mut mode = DirectModeGuard::enable(file);
    let mut buffer = AlignedBuffer::new();
    for (offset, bytes) in parts {
        for (at, piece) in (*offset..).step_by(PIECE).zip(bytes.chunks(PIECE)) {
            file.seek(SeekFrom::Start(at))?;
            match file.write_all(buffer.align(piece)) {
                Err(error) if error.kind() == ErrorKind::InvalidInput && mode.restore() => {
                    // Some of the piece may have been written before the alignment error, so seek
                    // back.
                    file.seek(SeekFrom::Start(at))?;
                    file.write_all(piece)?;
                }
                written => written?,
            }
        }
    }
    Ok(())
}

/// A guard that enables `O_DIRECT` and restores the original flags on drop.
struct DirectModeGuard<'a> {
    file: &'a File,
    before: Option<OFlags>,
}

impl<'a> DirectModeGuard<'a> {
    /// Enables direct writes if the file system supports them.
    fn enable(file: &'a File) -> Self {
        let before = fcntl_getfl(file)
            .ok()
            .filter(|flags| fcntl_setfl(file, *flags | OFlags::DIRECT).is_ok());
        Self { file, before }
    }

    /// Restores the original flags. Returns `true` if direct writes were enabled.
    fn restore(&mut self) -> bool {
        self.before
            .take()
            .is_some_and(|flags| fcntl_setfl(self.file, flags).is_ok())
    }
}

impl Drop for DirectModeGuard<'_> {
    fn drop(&mut self) {
        self.restore();
    }
}

/// A page-aligned scratch buffer.
struct AlignedBuffer(Vec<u8>);

impl AlignedBuffer {
    const fn new() -> Self {
        Self(Vec::new())
    }

    /// Returns `piece` if it is page-aligned, or an aligned copy otherwise.
    fn align<'a>(&'a mut self, piece: &'a [u8]) -> &'a [u8] {
        if piece.as_ptr().align_offset(PAGE) == 0 {
            return piece;
        }
        if self.0.is_empty() {
            self.0 = vec![0; PIECE + PAGE];
        }
        let start = self.0.as_ptr().align_offset(PAGE);
        let copy = &mut self.0[start..start + piece.len()];
        copy.copy_from_slice(piece);
        copy
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn part_selects_only_long_page_aligned_ranges() {
        let bytes = vec![0; PIECE + PAGE];
        assert_eq!(aligned_range(0, &bytes), 0..PIECE + PAGE);
        assert_eq!(aligned_range(10, &bytes), PAGE - 10..PAGE - 10 + PIECE);
        assert_eq!(aligned_range(10, &bytes[..PIECE]), 0..0);
        assert_eq!(aligned_range(u64::MAX - 4095, &bytes[..10]), 0..0);
    }

    /// Writes parts that are unaligned in memory, one of which is longer than `PIECE`. Returns the
    /// actual and expected file contents.
    fn written(dir: &Path, first: u64) -> (Vec<u8>, Vec<u8>) {
        let bytes: Vec<u8> = (0..=250).cycle().take(3 * PIECE + 2 * PAGE + 7).collect();
        let parts = [
            (first, &bytes[7..7 + 2 * PIECE + PAGE]),
            (4 << 20, &bytes[PIECE..2 * PIECE]),
        ];
        let file = tempfile::NamedTempFile::new_in(dir).unwrap();
        let path = file.path();
        let mut options = fs_err::OpenOptions::new();
        let open = options.write(true).open(path).unwrap();
        let before = fcntl_getfl(&open).unwrap();
        write_parts(&open, &parts).unwrap();
        assert_eq!(fcntl_getfl(&open).unwrap(), before);
        let mut expected = vec![0; 5 << 20];
        for (at, part) in parts {
            let at = usize::try_from(at).unwrap();
            expected[at..at + part.len()].copy_from_slice(part);
        }
        (fs_err::read(path).unwrap(), expected)
    }

    #[test]
    fn writes_parts_at_their_offsets() {
        for dir in [std::env::temp_dir(), Path::new("/dev/shm").to_owned()] {
            let (found, expected) = written(&dir, PAGE as u64);
            assert!(found == expected, "in {}", dir.display());
        }
    }

    #[test]
    fn falls_back_to_buffered_writes() {
        // Direct writes reject this unaligned offset.
        let (found, expected) = written(&std::env::temp_dir(), 100);
        assert!(found == expected);
    }
}
