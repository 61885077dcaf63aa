//! A view of a range of a [`DiskImage`] that can be compared, hashed or copied.

use super::DiskImage;
use imgbuild_base::{Digest, SparseHasher};
use std::ops::Range;

static ZEROS: [u8; 16 << 10] = [0; 16 << 10];

/// A byte range of a disk. Two windows are equal if they contain the same bytes in the same pieces.
/// Pieces that share memory, such as a layer used by several disks, compare equal without being
/// read.
#[derive(Clone, Debug, PartialEq)]
pub struct DiskWindow<'a> {
    length: u64,
    /// The data pieces, sorted by offset. The gaps are zeros.
    parts: Vec<WindowContent<'a>>,
}

/// A piece of data and its offset within the window.
#[derive(Clone, Copy, Debug)]
struct WindowContent<'a> {
    at: u64,
    bytes: &'a [u8],
}

impl PartialEq for WindowContent<'_> {
    fn eq(&self, other: &Self) -> bool {
        let (one, two) = (self.bytes, other.bytes);
        self.at == other.at && (std::ptr::eq(one, two) || one == two)
    }
}

impl DiskImage {
    /// Returns a window over `range`, clamped to the size of the disk.
    pub fn window(&self, range: Range<u64>) -> DiskWindow<'_> {
        let end = range.end.min(self.size.get());
        let first = self
            .extents
            .partition_point(|extent| extent.end() <= range.start);
        let within = self.extents[first..]
            .iter()
            .take_while(|extent| extent.offset < end);
        let parts = within.filter_map(|extent| {
            let from = extent.offset.max(range.start);
            let to = extent.end().min(end);
            let inside = |at: u64| usize::try_from(at - extent.offset).ok();
            let bytes = extent.bytes.get(inside(from)?..inside(to)?)?;
            let at = from - range.start;
            Some(WindowContent { at, bytes })
        });
        DiskWindow {
            length: end.saturating_sub(range.start),
            parts: parts.collect(),
        }
    }
}

impl<'a> DiskWindow<'a> {
    /// Returns the window's bytes if they lie within a single extent.
    pub(crate) fn in_one_piece(&self) -> Option<&'a [u8]> {
        match self.parts[..] {
            [WindowContent { at: 0, bytes }] if bytes.len() as u64 == self.length => Some(bytes),
            _ => None,
        }
    }

    /// Returns the length in bytes.
    pub const fn length(&self) -> u64 {
        self.length
    }

    /// Replaces the contents of `to` with the window's bytes.
    pub fn read_into(&self, to: &mut Vec<u8>) {
        to.clear();
        for WindowContent { at, bytes } in &self.parts {
            pad_with_zeros(to, *at);
            to.extend_from_slice(bytes);
        }
        pad_with_zeros(to, self.length);
    }

    /// Returns the SHA-256 of the window's bytes.
    pub fn digest(&self) -> Digest {
        let mut hasher = SparseHasher::new();
        let mut at = 0;
        for part in &self.parts {
            hasher.zeros(part.at - at);
            hasher.update(part.bytes);
            at = part.at + part.bytes.len() as u64;
        }
        hasher.zeros(self.length - at);
        hasher.finish()
    }
}

pub(crate) fn pad_with_zeros(bytes: &mut Vec<u8>, length: u64) {
    while let missing @ 1.. = length.saturating_sub(bytes.len() as u64) {
        let step = usize::try_from(missing).map_or(ZEROS.len(), |n| n.min(ZEROS.len()));
        bytes.extend_from_slice(&ZEROS[..step]);
    }
}

#[cfg(test)]
mod tests {
    use super::super::Extent;
    use super::*;
    use imgbuild_base::ByteSize;
    use proptest::prelude::*;
    use std::io::Read as _;

    proptest! {
        #[test]
        fn window_matches_the_flat_image(
            parts in proptest::collection::vec((0_u8..20, proptest::collection::vec(1_u8.., 0..20)), 0..8),
            tail in 0_u64..30,
            start in 0_u64..150,
            length in 0_u64..150,
        ) {
            let (mut at, mut extents) = (0, Vec::new());
            for (gap, bytes) in parts {
                at += u64::from(gap);
                extents.push(Extent::new(at, bytes.clone()));
                at += bytes.len() as u64;
            }
            let image = DiskImage::new(ByteSize::bytes(at + tail), extents).unwrap();
            let mut flat = Vec::new();
            image.reader().read_to_end(&mut flat).unwrap();
            let range = |at: u64| usize::try_from(at).unwrap().min(flat.len());
            let expected = &flat[range(start)..range(start + length)];

            let window = image.window(start..start + length);
            let mut seen = vec![7; 3];
            window.read_into(&mut seen);
            prop_assert_eq!(&seen[..], expected);
            prop_assert_eq!(window.length(), expected.len() as u64);
            prop_assert_eq!(window.digest(), Digest::of(expected));
        }
    }

    #[test]
    fn windows_compare_by_content() {
        let image = |text: &'static str| {
            DiskImage::new(ByteSize::bytes(20), [Extent::new(3, text)]).unwrap()
        };
        let (one, two, other) = (image("abcdef"), image("abcdef"), image("abcdeX"));
        assert_eq!(one.window(0..9), two.window(0..9));
        assert_eq!(one.window(0..8), other.window(0..8));
        assert_ne!(one.window(0..9), other.window(0..9));
        assert_ne!(one.window(0..9), one.window(1..10));
        assert_ne!(one.window(10..12), one.window(10..13));
    }
}
