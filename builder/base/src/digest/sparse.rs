//! A SHA-256 implementation that exposes its internal state, which libraries do not.

use super::Digest;
use super::backend::Backend;
use super::portable::{Block, LANES, State};
use serde::{Deserialize, Serialize};

const BLOCK: usize = size_of::<Block>();

/// The initial hash value (FIPS 180-4, 5.3.3).
const INITIAL: State = [
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
];

/// Computes the [`Digest`] of a disk. Unlike `Hasher`, it has a fast path for holes and can be
/// saved and resumed.
#[derive(Clone)]
pub struct SparseHasher {
    state: State,
    /// The number of bytes hashed so far.
    length: u64,
    /// The incomplete last block.
    pending: Block,
}

/// The saved state of a [`SparseHasher`]. Apart from the incomplete last block, it reveals no more
/// than a digest does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedHasher {
    /// The hex-encoded state: the eight words and the length (big-endian), followed by the pending
    /// bytes.
    state: String,
}

impl Default for SparseHasher {
    fn default() -> Self {
        Self {
            state: INITIAL,
            length: 0,
            pending: [0; BLOCK],
        }
    }
}

impl SparseHasher {
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the number of hashers that [`Self::zeros_each`] can update at nearly the cost of
    /// one.
    pub fn lanes() -> usize {
        Backend::current().width()
    }

    fn pending_len(&self) -> usize {
        usize::from(self.length.to_le_bytes()[0]) % BLOCK
    }

    pub fn update(&mut self, mut bytes: &[u8]) {
        let backend = Backend::current();
        let filled = self.pending_len();
        self.length += bytes.len() as u64;
        if filled > 0 {
            let (head, rest) = bytes.split_at(bytes.len().min(BLOCK - filled));
            self.pending[filled..filled + head.len()].copy_from_slice(head);
            if filled + head.len() < BLOCK {
                return;
            }
            backend.compress(&mut self.state, &[self.pending]);
            bytes = rest;
        }
        let (blocks, rest) = bytes.as_chunks();
        if !blocks.is_empty() {
            backend.compress(&mut self.state, blocks);
        }
        self.pending[..rest.len()].copy_from_slice(rest);
    }

    /// Adds `count` zero bytes.
    pub fn zeros(&mut self, count: u64) {
        Self::zeros_each(&mut [self], count);
    }

    /// Adds `count` zero bytes to each hasher, in parallel.
    pub fn zeros_each(hashers: &mut [&mut Self], count: u64) {
        // Fill each hasher's pending block first, which needs less than one block of zeros.
        let blocks = count.saturating_sub(BLOCK as u64 - 1) / BLOCK as u64;
        let edges = count - blocks * BLOCK as u64;
        let leads: Vec<u64> = hashers
            .iter()
            .map(|hasher| (hasher.length.next_multiple_of(BLOCK as u64) - hasher.length).min(edges))
            .collect();
        for (hasher, &lead) in hashers.iter_mut().zip(&leads) {
            hasher.few_zeros(lead);
        }
        let mut states: Vec<State> = hashers.iter().map(|hasher| hasher.state).collect();
        Backend::current().compress_zeros(&mut states, blocks);
        for ((hasher, state), lead) in hashers.iter_mut().zip(states).zip(leads) {
            hasher.state = state;
            hasher.length += blocks * BLOCK as u64;
            hasher.few_zeros(edges - lead);
        }
    }

    /// Adds fewer than two blocks of zeros.
    fn few_zeros(&mut self, count: u64) {
        let count = usize::try_from(count).expect("less than two blocks");
        self.update(&[0; 2 * BLOCK][..count]);
    }

    /// Pads the message (FIPS 180-4, 5.1.1) and returns its digest.
    pub fn finish(mut self) -> Digest {
        let bits = self.length.wrapping_mul(8).to_be_bytes();
        self.update(&[0x80]);
        let padding = (2 * BLOCK - bits.len() - self.pending_len()) % BLOCK;
        self.update(&[0; BLOCK][..padding]);
        self.update(&bits);
        let mut digest = [0; 32];
        digest.copy_from_slice(self.state.map(u32::to_be_bytes).as_flattened());
        Digest::from_bytes(digest)
    }

    pub fn save(&self) -> SavedHasher {
        let words = self.state.map(u32::to_be_bytes);
        let pending = &self.pending[..self.pending_len()];
        let bytes = [words.as_flattened(), &self.length.to_be_bytes(), pending].concat();
        SavedHasher {
            state: hex::encode(bytes),
        }
    }

    /// Returns `None` if the saved state is malformed.
    pub fn restore(saved: &SavedHasher) -> Option<Self> {
        let bytes = hex::decode(&saved.state).ok()?;
        let (words, rest) = bytes.split_first_chunk::<32>()?;
        let (length, pending) = rest.split_first_chunk()?;
        let mut hasher = Self {
            state: std::array::from_fn(|at| u32::from_be_bytes(words.as_chunks().0[at])),
            length: u64::from_be_bytes(*length),
            pending: [0; BLOCK],
        };
        if pending.len() != hasher.pending_len() {
            return None;
        }
        hasher.pending[..pending.len()].copy_from_slice(pending);
        Some(hasher)
    }
}

/// Hashes messages in parallel up to the end of the shortest one, then finishes each separately.
pub(super) fn hash_in_parallel(backend: Backend, messages: [&[u8]; LANES]) -> [Digest; LANES] {
    let blocks = messages.map(|message| message.as_chunks().0);
    let common = blocks.iter().map(|blocks| blocks.len()).min().unwrap_or(0);
    let mut states = [INITIAL; LANES];
    backend.compress_each(&mut states, blocks, common);
    std::array::from_fn(|lane| {
        let mut hasher = SparseHasher {
            state: states[lane],
            length: (common * BLOCK) as u64,
            pending: [0; BLOCK],
        };
        hasher.update(&messages[lane][common * BLOCK..]);
        hasher.finish()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use sha2::{Digest as _, Sha256};

    fn reference(bytes: &[u8]) -> Digest {
        Digest::from_bytes(Sha256::digest(bytes).into())
    }

    #[test]
    fn pads_every_length() {
        for length in 0..200 {
            let mut hasher = SparseHasher::new();
            hasher.update(&vec![7; length]);
            assert_eq!(hasher.finish(), reference(&vec![7; length]), "{length}");
        }
    }

    #[test]
    fn digest_of_40_mib_of_zeros_matches_sha256sum() {
        let mut hasher = SparseHasher::new();
        hasher.zeros(40 << 20);
        let known = "80a3721188e40218b08b26776bc53bdae81e4784fff71d71450a197319cba113";
        assert_eq!(hasher.finish().to_string(), known);
    }

    #[test]
    fn zeros_can_start_at_any_block_offset() {
        let starts = [0, 1, 5, 63, 64, 65, 127, 130, 200];
        for count in (0..260).chain([70_000]) {
            let mut hashers = starts.map(|length| {
                let mut hasher = SparseHasher::new();
                hasher.update(&vec![7; length]);
                hasher
            });
            SparseHasher::zeros_each(&mut hashers.each_mut(), count as u64);
            for (mut hasher, length) in hashers.into_iter().zip(starts) {
                hasher.update(b"end");
                let all = [vec![7; length], vec![0; count], b"end".to_vec()].concat();
                assert_eq!(hasher.finish(), reference(&all), "{length}, {count}");
            }
        }
    }

    #[test]
    fn restore_rejects_malformed_state() {
        for bad in ["", "00", "no digits", &"ff".repeat(104), &"00".repeat(41)] {
            let state = bad.to_owned();
            assert!(SparseHasher::restore(&SavedHasher { state }).is_none());
        }
    }

    proptest! {
        #[test]
        fn save_and_restore_between_updates_preserves_the_digest(
            pieces in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..200), 0..6),
        ) {
            let mut hasher = SparseHasher::new();
            for piece in &pieces {
                hasher.update(piece);
                hasher = SparseHasher::restore(&hasher.save()).unwrap();
            }
            prop_assert_eq!(hasher.finish(), reference(&pieces.concat()));
        }
    }
}
