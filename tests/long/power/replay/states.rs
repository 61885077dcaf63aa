//! What may be on a medium after a power cut.

use std::collections::BTreeSet;

/// What became of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fate {
    Lost,
    /// Its first sectors reached the medium: so many quarters of it.
    Torn(u8),
    Whole,
}

/// How often chance decides about the writes between two flushes, for each of them.
const DRAWS: usize = 5;

/// How many of the writes between two flushes are looked at one by one. More are a large file, of which one
/// part is like the next.
const LOOKED_AT: usize = 40;

/// The fates of so many writes between two flushes: until one of them all in order, that one torn; all but
/// one; and any. The seed is the same each time.
pub(super) fn fates(writes: usize, seed: u32) -> BTreeSet<Vec<Fate>> {
    let mut found = BTreeSet::new();
    let step = writes.div_ceil(LOOKED_AT).max(1);
    // What comes last counts most: the entries of directories.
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
    for _ in 0..writes.min(LOOKED_AT) * DRAWS {
        found.insert((0..writes).map(|_| draw()).collect());
    }
    found
}

/// The medium after these fates of the writes, each a place and its bytes.
pub(super) fn after(before: &[u8], writes: &[(usize, Vec<u8>)], fates: &[Fate]) -> Vec<u8> {
    let mut medium = before.to_owned();
    for ((at, bytes), fate) in writes.iter().zip(fates) {
        let length = match fate {
            Fate::Lost => 0,
            // Sectors are written whole.
            Fate::Torn(quarters) => bytes.len() / 512 * usize::from(*quarters) / 4 * 512,
            Fate::Whole => bytes.len(),
        };
        medium[*at..*at + length].copy_from_slice(&bytes[..length]);
    }
    medium
}
