//! Detects media that report a fake capacity. Marks are written across the space after the image. A
//! card that is smaller than it claims either loses them or returns them at the wrong offset.

use std::ops::Range;

/// Size of a mark in bytes, a whole block on any medium.
pub(crate) const MARK: u64 = 4096;
/// Maximum number of marks, to bound the time spent on large disks.
const MAX_MARKS: u64 = 2048;

const MARK_PREFIX: &str = "imgbuild: this is the block at offset ";
/// Number of digits in a mark's offset.
const DIGITS: usize = 20;

/// Returns the mark offsets for a medium of `size` bytes and an image that ends at `from` and has
/// `content` bytes of data. Marks are at most `content` bytes apart, so if the medium wraps around
/// at any point, a mark overwrites part of the content. The last block is always marked.
pub(crate) fn mark_offsets(from: u64, size: u64, content: u64) -> Vec<u64> {
    let Some(last) = (size / MARK * MARK).checked_sub(MARK) else {
        return Vec::new();
    };
    let from = from.next_multiple_of(MARK);
    let step = content.max(size / MAX_MARKS).max(MARK) / MARK * MARK;
    let mut offsets: Vec<u64> = std::iter::successors(Some(from), |at| at.checked_add(step))
        .take_while(|&at| at < last)
        .collect();
    if last >= from {
        offsets.push(last);
    }
    offsets
}

/// Returns the mark for offset `at`.
pub(crate) fn mark_bytes(at: u64) -> Vec<u8> {
    let words = format!("{MARK_PREFIX}{at:0DIGITS$}\n");
    let bytes = words.bytes().cycle();
    bytes.take(usize::try_from(MARK).unwrap_or(0)).collect()
}

/// Parses the offset from a mark. Returns `None` if the block is not a mark.
pub(crate) fn parse_mark(block: &[u8]) -> Option<u64> {
    let text = block.get(..MARK_PREFIX.len() + DIGITS)?;
    let digits = text.strip_prefix(MARK_PREFIX.as_bytes())?;
    std::str::from_utf8(digits).ok()?.parse().ok()
}

/// Returns the range of the block containing `at`, relative to a piece that begins at `start`.
pub(crate) fn block_range(start: u64, at: u64, length: usize) -> Range<usize> {
    let from = (at / MARK * MARK).max(start);
    let index = |at: u64| usize::try_from(at - start).unwrap_or(length).min(length);
    index(from)..index(at / MARK * MARK + MARK)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mark_encodes_its_offset() {
        let mark = mark_bytes(1 << 35);
        assert_eq!(mark.len(), 4096);
        assert_eq!(parse_mark(&mark), Some(1 << 35));
        assert_eq!(parse_mark(&[0; 4096]), None);
        assert_eq!(parse_mark(b"imgbuild"), None);
    }

    #[test]
    fn gaps_between_marks_do_not_exceed_the_content_size() {
        let offsets = mark_offsets(60 << 20, 8 << 30, 50 << 20);
        assert_eq!(offsets.first(), Some(&(60 << 20)));
        assert_eq!(offsets.last(), Some(&((8 << 30) - 4096)));
        assert!(
            offsets
                .array_windows()
                .all(|[first, next]| next - first <= 50 << 20)
        );
        assert!(super::mark_offsets(0, 4 << 40, 1 << 20).len() <= 2049);
        assert_eq!(super::mark_offsets(8192, 8192, 1), [0_u64; 0]);
        assert_eq!(super::mark_offsets(0, 100, 1), [0_u64; 0]);
    }
}
