//! Batch hashing of [`DiskImage`]s.
//!
//! A cluster's images share a prefix, because the common boot files and layers come before the
//! node-specific data. The SHA-256 state for that prefix is computed once and can be cached for the
//! next build.

use super::{DiskImage, Extent};
use imgbuild_base::{Digest, Hasher, SavedHasher, SparseHasher};
use rayon::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// The SHA-256 state after hashing the images' shared prefix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrefixDigest {
    key: Digest,
    state: SavedHasher,
}

/// A contiguous region of the disk.
#[derive(Clone, Copy, Debug)]
enum DiskPiece<'a> {
    Data(&'a Extent),
    Hole(u64),
}

/// Computes the SHA-256 of each image, treating holes as zeros. Each image is paired with the
/// expected length of its shared prefix. A wrong length only makes hashing slower.
///
/// `known` is the prefix state from an earlier call, which avoids hashing the prefix again. The
/// state for the next call is returned along with the digests.
pub fn digests(
    images: &[(&DiskImage, u64)],
    known: Option<&PrefixDigest>,
) -> (Vec<Digest>, Option<PrefixDigest>) {
    let starts: Vec<(Digest, u64)> = images
        .par_iter()
        .map(|(image, common)| {
            let end = image.whole_extents(*common);
            (image.range_key(0..end), end)
        })
        .collect();
    let different: BTreeMap<Digest, (&DiskImage, u64)> = images
        .iter()
        .zip(&starts)
        .map(|((image, _), &(key, end))| (key, (*image, end)))
        .collect();
    let heads: BTreeMap<Digest, SparseHasher> = different
        .into_par_iter()
        .map(|(key, (image, end))| {
            let hasher = known
                .filter(|head| head.key == key)
                .and_then(|head| SparseHasher::restore(&head.state));
            let hasher = hasher.unwrap_or_else(|| {
                let mut hasher = SparseHasher::new();
                hash_range(&mut hasher, image, 0..end);
                hasher
            });
            (key, hasher)
        })
        .collect();
    // Hashing several images in vector lanes is slower than hashing one, so only do it when there
    // are more images than threads.
    let together = if images.len() > rayon::current_num_threads() {
        SparseHasher::lanes()
    } else {
        1
    };
    let asked: Vec<_> = images.iter().zip(&starts).collect();
    let digests = asked
        .par_chunks(together)
        .flat_map_iter(|asked| {
            let rests = asked.iter().map(|((image, _), (key, end))| PendingDigest {
                hasher: heads.get(key).cloned().unwrap_or_default(),
                pieces: image.pieces(*end..image.size().get()).into(),
            });
            finish_together(rests.collect())
        })
        .collect();
    let head = heads.iter().next().map(|(key, hasher)| PrefixDigest {
        key: *key,
        state: hasher.save(),
    });
    (digests, head)
}

/// The hash state and remaining pieces of an image.
struct PendingDigest<'a> {
    hasher: SparseHasher,
    pieces: VecDeque<DiskPiece<'a>>,
}

impl PendingDigest<'_> {
    /// Hashes data up to the next hole. Returns the hasher and the hole's remaining length.
    fn go_to_hole(&mut self) -> Option<(&mut SparseHasher, &mut u64)> {
        while let Some(DiskPiece::Data(_) | DiskPiece::Hole(0)) = self.pieces.front() {
            if let Some(DiskPiece::Data(extent)) = self.pieces.pop_front() {
                self.hasher.update(&extent.bytes);
            }
        }
        match self.pieces.front_mut() {
            Some(DiskPiece::Hole(left)) => Some((&mut self.hasher, left)),
            _ => None,
        }
    }
}

/// Finishes hashing several images, processing their holes together.
fn finish_together(mut rests: Vec<PendingDigest<'_>>) -> Vec<Digest> {
    loop {
        let holes = rests.iter_mut().filter_map(PendingDigest::go_to_hole);
        let (mut hashers, mut holes): (Vec<_>, Vec<_>) = holes.unzip();
        let Some(common) = holes.iter().map(|left| **left).min() else {
            break;
        };
        SparseHasher::zeros_each(&mut hashers, common);
        for left in &mut holes {
            **left -= common;
        }
    }
    rests.into_iter().map(|rest| rest.hasher.finish()).collect()
}

/// Feeds the bytes in `range` to `hasher`.
fn hash_range(hasher: &mut SparseHasher, image: &DiskImage, range: Range<u64>) {
    for piece in image.pieces(range) {
        match piece {
            DiskPiece::Data(extent) => hasher.update(&extent.bytes),
            DiskPiece::Hole(length) => hasher.zeros(length),
        }
    }
}

impl DiskImage {
    /// Returns the SHA-256 of the whole image, treating holes as zeros.
    pub fn digest(&self) -> Digest {
        let mut hasher = SparseHasher::new();
        hash_range(&mut hasher, self, 0..self.size().get());
        hasher.finish()
    }

    /// Splits `range` into extents and holes. No extent may cross either end of the range.
    fn pieces(&self, range: Range<u64>) -> Vec<DiskPiece<'_>> {
        let mut pieces = Vec::new();
        let mut at = range.start;
        let within = |extent: &&Extent| range.contains(&extent.offset);
        for extent in self.extents().iter().filter(within) {
            if extent.offset > at {
                pieces.push(DiskPiece::Hole(extent.offset - at));
            }
            pieces.push(DiskPiece::Data(extent));
            at = extent.end();
        }
        if range.end > at {
            pieces.push(DiskPiece::Hole(range.end - at));
        }
        pieces
    }

    /// Returns the largest offset up to `limit` that does not split an extent.
    fn whole_extents(&self, limit: u64) -> u64 {
        let limit = limit.min(self.size().get());
        let across = |extent: &&Extent| extent.offset < limit && limit < extent.end();
        self.extents()
            .iter()
            .find(across)
            .map_or(limit, |extent| extent.offset)
    }

    /// Returns a key for the content of `range`, based on the offset, length and digest of its
    /// extents, without reading file contents. No extent may straddle either end of the range.
    pub(crate) fn range_key(&self, range: Range<u64>) -> Digest {
        let mut hasher = Hasher::new();
        hasher
            .field("imgbuild disk range")
            .field(range.start.to_le_bytes())
            .field(range.end.to_le_bytes());
        let within = |extent: &&Extent| range.contains(&extent.offset);
        for extent in self.extents().iter().filter(within) {
            hasher
                .field(extent.offset.to_le_bytes())
                .field(extent.length().to_le_bytes())
                .field(extent.digest().as_bytes());
        }
        hasher.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::ByteSize;
    use proptest::prelude::*;
    use std::io::Read as _;

    fn flat(image: &DiskImage) -> Vec<u8> {
        let mut bytes = Vec::new();
        image.reader().read_to_end(&mut bytes).unwrap();
        bytes
    }

    fn image(size: u64, extents: &[(u64, Vec<u8>)]) -> DiskImage {
        let extents = extents
            .iter()
            .map(|(offset, bytes)| Extent::new(*offset, bytes.clone()));
        DiskImage::new(ByteSize::bytes(size), extents).unwrap()
    }

    proptest! {
        #[test]
        fn digests_match_hashing_the_flat_images(
            own in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..300), 1..8),
            common in 0_u64..2000,
            odd in any::<bool>(),
        ) {
            let images: Vec<DiskImage> = own
                .iter()
                .enumerate()
                .map(|(number, own)| {
                    // Optionally make one image differ within the supposedly shared prefix.
                    let first = if odd && number == 1 { 7 } else { 9 };
                    let size = 5000 + 64 * u64::try_from(number).unwrap();
                    image(size, &[(3, vec![first; 70]), (400, vec![1; 100]), (1000, own.clone())])
                })
                .collect();
            let asked: Vec<(&DiskImage, u64)> =
                images.iter().map(|image| (image, common)).collect();
            let expected: Vec<Digest> =
                images.iter().map(|image| Digest::of(&flat(image))).collect();
            let (found, head) = digests(&asked, None);
            prop_assert_eq!(&found, &expected);
            let (again, same) = digests(&asked, head.as_ref());
            prop_assert_eq!(&again, &expected);
            prop_assert_eq!(same, head);
        }
    }

    #[test]
    fn cached_prefix_is_used_only_for_matching_images() {
        let [one, two] =
            [1, 2].map(|byte| image(1 << 20, &[(0, vec![byte; 1000]), (9000, vec![3])]));
        let (_, head) = digests(&[(&one, 5000)], None);
        let mut head = head.unwrap();
        assert_eq!(digests(&[(&two, 5000)], Some(&head)).0, [two.digest()]);
        // Corrupt the cached state to prove that it is used.
        head.state = SparseHasher::new().save();
        assert_ne!(digests(&[(&one, 5000)], Some(&head)).0, [one.digest()]);
        assert_eq!(digests(&[(&two, 5000)], Some(&head)).0, [two.digest()]);
        assert_eq!(digests(&[], None), (vec![], None));
    }

    #[test]
    fn pieces_include_holes_between_extents() {
        let image = image(
            10,
            &[(6, b"cd".to_vec()), (1, b"ab".to_vec()), (3, b"x".to_vec())],
        );
        let seen: Vec<String> = image
            .pieces(0..10)
            .iter()
            .map(|piece| format!("{piece:?}"))
            .collect();
        assert_eq!(
            seen,
            [
                "Hole(1)",
                "Data(Extent(2 bytes at 1))",
                "Data(Extent(1 bytes at 3))",
                "Hole(2)",
                "Data(Extent(2 bytes at 6))",
                "Hole(2)"
            ]
        );
        assert_eq!(
            [0, 1, 2, 3, 5, 11].map(|at| image.whole_extents(at)),
            [0, 1, 1, 3, 5, 10]
        );
    }
}
