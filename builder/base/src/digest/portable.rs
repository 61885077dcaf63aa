//! SHA-256's compression function for processors without SHA instructions.
//!
//! The rounds of one digest depend on each other, but several digests can be computed in parallel,
//! one per vector lane. The loops over lanes are written so that the compiler vectorises them with
//! SSE2, AVX2 or NEON. Everything is inlined so that it is compiled with the caller's target
//! features.

use std::array::from_fn;

pub(super) type State = [u32; 8];
pub(super) type Block = [u8; 64];

/// The number of 32-bit lanes in the widest vector used.
pub(super) const LANES: usize = 8;

/// The round constants (FIPS 180-4, 4.2.2).
pub(super) const K: [u32; 64] = [
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
];

/// The states of `N` digests, indexed by word and then by lane.
struct Lanes<const N: usize>([[u32; N]; 8]);

impl<const N: usize> Lanes<N> {
    #[inline(always)]
    fn load(states: &[State]) -> Self {
        let word = |word: usize| from_fn(|lane| states.get(lane).map_or(0, |state| state[word]));
        Self(from_fn(word))
    }

    #[inline(always)]
    fn store(&self, states: &mut [State]) {
        for (lane, state) in states.iter_mut().enumerate() {
            *state = from_fn(|word| self.0[word][lane]);
        }
    }

    /// Compresses one block in each lane. `input(round, lane)` is the sum of the round's constant and
    /// its word of the message schedule.
    #[inline(always)]
    #[allow(clippy::needless_range_loop, reason = "indexed loops are vectorised")]
    fn compress(&mut self, input: impl Fn(usize, usize) -> u32) {
        let mut work = self.0;
        for group in 0..8 {
            for lane in 0..N {
                let mut state = [0; 8];
                for word in 0..8 {
                    state[word] = work[word][lane];
                }
                // After eight rounds, every variable is back in its original register.
                let input = |step: usize| input(8 * group + step, lane);
                state = run_round(run_round(state, input(0)), input(1));
                state = run_round(run_round(state, input(2)), input(3));
                state = run_round(run_round(state, input(4)), input(5));
                state = run_round(run_round(state, input(6)), input(7));
                for word in 0..8 {
                    work[word][lane] = state[word];
                }
            }
        }
        for word in 0..8 {
            for lane in 0..N {
                self.0[word][lane] = self.0[word][lane].wrapping_add(work[word][lane]);
            }
        }
    }
}

/// Runs one round (FIPS 180-4, 6.2.2, step 3). `t1` is computed first because the next round
/// depends on it; this order is a third faster.
#[inline(always)]
fn run_round([a, b, c, d, e, f, g, h]: State, input: u32) -> State {
    let choice = g ^ (e & (f ^ g));
    let sigma1 = e.rotate_right(6) ^ e.rotate_right(11) ^ e.rotate_right(25);
    let t1 = (h.wrapping_add(input).wrapping_add(choice)).wrapping_add(sigma1);
    let majority = b ^ ((a ^ b) & (b ^ c));
    let sigma0 = a.rotate_right(2) ^ a.rotate_right(13) ^ a.rotate_right(22);
    let t2 = majority.wrapping_add(sigma0);
    [t1.wrapping_add(t2), a, b, c, d.wrapping_add(t1), e, f, g]
}

/// Computes the message schedules of up to [`LANES`] blocks (FIPS 180-4, 6.2.2, step 1), and adds the
/// round constants.
#[inline(always)]
#[allow(clippy::needless_range_loop, reason = "indexed loops are vectorised")]
fn compute_schedules<'a>(blocks: impl Iterator<Item = &'a Block>, words: &mut [[u32; LANES]; 64]) {
    for (lane, block) in (0..LANES).zip(blocks) {
        for (t, bytes) in block.as_chunks().0.iter().enumerate() {
            words[t][lane] = u32::from_be_bytes(*bytes);
        }
    }
    for t in 16..64 {
        for lane in 0..LANES {
            let (x, y) = (words[t - 15][lane], words[t - 2][lane]);
            words[t][lane] = words[t - 16][lane]
                .wrapping_add(x.rotate_right(7) ^ x.rotate_right(18) ^ (x >> 3))
                .wrapping_add(words[t - 7][lane])
                .wrapping_add(y.rotate_right(17) ^ y.rotate_right(19) ^ (y >> 10));
        }
    }
    for t in 0..64 {
        for lane in 0..LANES {
            words[t][lane] = words[t][lane].wrapping_add(K[t]);
        }
    }
}

/// Feeds `blocks` into a single state. Only their message schedules can be computed in parallel.
#[inline(always)]
pub(super) fn compress(state: &mut State, blocks: &[Block]) {
    let mut lanes = Lanes::<1>::load(&[*state]);
    let mut words = [[0; LANES]; 64];
    for group in blocks.chunks(LANES) {
        compute_schedules(group.iter(), &mut words);
        #[allow(clippy::needless_range_loop, reason = "`block` is the inner index")]
        for block in 0..group.len().min(LANES) {
            lanes.compress(|t, _| words[t][block]);
        }
    }
    lanes.store(std::slice::from_mut(state));
}

/// Feeds the first `count` blocks of each message into the corresponding state.
#[inline(always)]
pub(super) fn compress_each(
    states: &mut [State; LANES],
    messages: [&[Block]; LANES],
    count: usize,
) {
    let mut lanes = Lanes::<LANES>::load(states);
    let mut words = [[0; LANES]; 64];
    for block in 0..count {
        compute_schedules(messages.iter().map(|message| &message[block]), &mut words);
        lanes.compress(|t, lane| words[t][lane]);
    }
    lanes.store(states);
}

/// Feeds `count` zero blocks into up to `N` states. The message schedule of a zero block is all
/// zeros.
#[inline(always)]
pub(super) fn compress_zeros<const N: usize>(states: &mut [State], count: u64) {
    let mut lanes = Lanes::<N>::load(states);
    for _ in 0..count {
        lanes.compress(|t, _| K[t]);
    }
    lanes.store(states);
}
