//! Possible disk states after a power cut.

use std::collections::BTreeSet;

/// The outcome of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fate {
    Lost,
    /// Only the first sectors reached the disk. The value is the number of quarters written.
    Torn(u8),
    Whole,
}

/// Number of random samples per write between two flushes.
const SAMPLES_PER_WRITE: usize = 5;

/// Maximum number of writes between two flushes to test individually. Longer runs come from a large
/// file, whose chunks all behave alike.
const MAX_TESTED_WRITES: usize = 40;

/// Returns combinations of outcomes for the writes between two flushes: in-order prefixes whose
/// last write may be torn, all writes but one, and random samples from a fixed seed.
pub(super) fn fates(writes: usize, seed: u32) -> BTreeSet<Vec<Fate>> {
    let mut found = BTreeSet::new();
    let step = writes.div_ceil(MAX_TESTED_WRITES).max(1);
    // Start from the end, because the last writes are the directory entries and matter most.
    for nth in (0..writes).rev().step_by(step) {
        let mut fates = vec![Fate::Lost; writes];
        fates[..nth].fill(Fate::Whole);
        for fate in [Fate::Torn(1), Fate::Torn(2), Fate::Torn(3), Fate::Whole] {
            fates[nth] = fate;
            found.insert(fates.clone());
        }
        let mut without = vec![Fate::Whole; writes];
        without[nth] = Fate::Lost;
        found.insert(without);
    }
    let mut state = seed;
    let mut draw = || {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        match state >> 29 {
            0 => Fate::Torn(2),
            1..=3 => Fate::Lost,
            _ => Fate::Whole,
        }
    };
    for _ in 0..writes.min(MAX_TESTED_WRITES) * SAMPLES_PER_WRITE {
        found.insert((0..writes).map(|_| draw()).collect());
    }
    found
}

/// Applies each write (offset and bytes) to `medium` according to its outcome. The written ranges
/// are first reset to `before`, so that one buffer serves for all outcomes of the same writes.
pub(super) fn apply(medium: &mut [u8], before: &[u8], writes: &[(usize, Vec<u8>)], fates: &[Fate]) {
    for (at, bytes) in writes {
        let range = *at..*at + bytes.len();
        medium[range.clone()].copy_from_slice(&before[range]);
    }
    for ((at, bytes), fate) in writes.iter().zip(fates) {
        let length = match fate {
            Fate::Lost => 0,
            // Sector writes are atomic.
            Fate::Torn(quarters) => bytes.len() / 512 * usize::from(*quarters) / 4 * 512,
            Fate::Whole => bytes.len(),
        };
        medium[*at..*at + length].copy_from_slice(&bytes[..length]);
    }
}
