//! Positions zstd frames so that Linux can read them completely.
//!
//! Linux feeds a frame to zstd one image page at a time. It reports an error if the output is
//! complete and its last page is full before the frame has ended (`zstd_uncompress` in
//! fs/squashfs/zstd_wrapper.c, observed in 6.12 and 6.18). This happens when a page boundary falls
//! just before or inside the frame's checksum. The block is then unreadable on the node, even
//! though it is valid and unsquashfs accepts it.

/// The smallest page size of any machine that reads images, in bytes. Larger page sizes are
/// multiples of it.
const PAGE: u64 = 4096;

/// An empty, non-final raw block (RFC 8878 3.1.1.2).
const EMPTY_BLOCK: [u8; 3] = [0; 3];

/// The maximum number of bytes that [`shift_off_page_boundary`] adds to a frame.
pub(super) const MAX_PADDING: usize = 2 * EMPTY_BLOCK.len();

/// Whether a page boundary falls just before or inside the 4-byte checksum of a frame that ends at
/// `end`.
const fn is_split(end: u64) -> bool {
    matches!(end % PAGE, 1..=4)
}

/// Prepends empty blocks to a frame at offset `start` until its checksum is no longer split by a
/// page boundary.
pub(super) fn shift_off_page_boundary(frame: &mut Vec<u8>, start: u64) {
    let header = header_length(frame);
    while is_split(start + frame.len() as u64) {
        frame.splice(header..header, EMPTY_BLOCK);
    }
}

/// Returns the length of a frame's header (RFC 8878 3.1.1.1).
fn header_length(frame: &[u8]) -> usize {
    const MAGIC_AND_DESCRIPTOR: usize = 5;
    let descriptor = frame.get(4).copied().unwrap_or(0);
    let single_segment = descriptor & 0x20 != 0;
    let window = usize::from(!single_segment);
    let dictionary = [0, 1, 2, 4][usize::from(descriptor & 3)];
    let content_size = match descriptor >> 6 {
        0 => usize::from(single_segment),
        1 => 2,
        2 => 4,
        _ => 8,
    };
    MAGIC_AND_DESCRIPTOR + window + dictionary + content_size
}

/// Returns the padding needed at `start` so that none of the following frames is split. `ends`
/// holds their end offsets, relative to the first frame's start. With more than about a thousand
/// frames, there may be no solution.
pub(super) fn padding_needed(start: u64, ends: &[u64]) -> Option<u64> {
    (0..PAGE).find(|distance| !ends.iter().any(|end| is_split(start + distance + end)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn padding_moves_the_frame_end_and_preserves_content() {
        for size in [1_usize, 200, 300, 70_000, 262_144] {
            let content: Vec<u8> = (0..size)
                .map(|at| u8::try_from(at % 251).unwrap())
                .collect();
            let mut compressor = zstd::bulk::Compressor::new(3).unwrap();
            compressor.include_checksum(true).unwrap();
            let frame = compressor.compress(&content).unwrap();
            for behind in 0..8 {
                let start = 10 * PAGE + behind - frame.len() as u64 % PAGE;
                let mut settled = frame.clone();
                shift_off_page_boundary(&mut settled, start);
                let end = start + settled.len() as u64;
                assert!(!is_split(end), "{size} {behind}");
                assert_eq!(
                    settled != frame,
                    (1..=4).contains(&behind),
                    "{size} {behind}"
                );
                assert!(settled.len() <= frame.len() + MAX_PADDING);
                assert_eq!(zstd::bulk::decompress(&settled, size).unwrap(), content);
            }
        }
    }

    #[test]
    fn distance_avoids_split_frames() {
        assert_eq!(padding_needed(96, &[1000, 2000]), Some(0));
        assert_eq!(padding_needed(96, &[4001]), Some(4));
        assert_eq!(padding_needed(0, &[PAGE + 1, PAGE - 3]), Some(8));
        let everywhere: Vec<u64> = (0..1024).map(|at| at * 4).collect();
        assert_eq!(padding_needed(0, &everywhere), None);
    }
}
