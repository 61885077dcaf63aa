//! Access to a disk in fixed-size cells, for formats that store clusters or grains.

use super::DiskImage;
use super::window::pad_with_zeros;
use std::borrow::Cow;

impl DiskImage {
    /// Returns the cell of `size` bytes at `index`, with holes and anything past the end of the
    /// disk filled with zeros. The result is borrowed if it lies within one extent.
    pub(crate) fn cell(&self, index: u64, size: usize) -> Cow<'_, [u8]> {
        let start = index.saturating_mul(size as u64);
        let window = self.window(start..start.saturating_add(size as u64));
        if let Some(whole) = window.in_one_piece()
            && whole.len() == size
        {
            return Cow::Borrowed(whole);
        }
        let mut cell = Vec::with_capacity(size);
        window.read_into(&mut cell);
        pad_with_zeros(&mut cell, size as u64);
        Cow::Owned(cell)
    }
}

/// Whether `bytes` is non-empty and all zeros.
pub fn is_zero(bytes: &[u8]) -> bool {
    bytes.first() == Some(&0) && bytes[1..] == bytes[..bytes.len() - 1]
}

#[cfg(test)]
mod tests {
    use super::super::Extent;
    use super::*;
    use imgbuild_base::ByteSize;
    use proptest::prelude::*;
    use std::assert_matches;
    use std::io::Read as _;

    proptest! {
        #[test]
        fn cells_match_chunks_of_the_flat_image(
            parts in proptest::collection::vec((0_u64..20, proptest::collection::vec(1_u8.., 0..20)), 0..8),
            tail in 0_u64..30,
            size in 1_usize..40,
        ) {
            let (mut extents, mut at) = (Vec::new(), 0);
            for (gap, bytes) in parts {
                extents.push(Extent::new(at + gap, bytes.clone()));
                at += gap + bytes.len() as u64;
            }
            let image = DiskImage::new(ByteSize::bytes(at + tail), extents).unwrap();
            let mut flat = Vec::new();
            image.reader().read_to_end(&mut flat).unwrap();
            flat.resize(flat.len().next_multiple_of(size) + size, 0);
            for (index, chunk) in flat.chunks_exact(size).enumerate() {
                prop_assert_eq!(&image.cell(index as u64, size)[..], chunk);
            }
        }
    }

    #[test]
    fn cell_within_an_extent_is_borrowed() {
        let image = DiskImage::new(ByteSize::bytes(16), [Extent::new(2, "0123456789")]).unwrap();
        assert_matches!(image.cell(1, 4), Cow::Borrowed(b"2345"));
        assert_matches!(image.cell(0, 4), Cow::Owned(cell) if cell == b"\0\x0001");
        assert_eq!(&image.cell(u64::MAX, 4)[..], [0; 4]);
    }

    #[test]
    fn is_zero_requires_nonempty_zero_bytes() {
        assert!(is_zero(&[0; 7]) && !is_zero(&[]) && !is_zero(&[0, 0, 1]) && !is_zero(&[1, 1]));
    }
}
