//! SHA-256 of long runs of zeros.
//!
//! Disk images are mostly holes, and their digests cover those too. Two things make that cheaper:
//! - A processor with instructions for SHA-256 waits most of the time for the result of the last one.
//!   Two digests that take turns fill those gaps.
//! - Without such instructions it helps that in a block of zeros the message schedule (FIPS 180-4,
//!   6.2.2) is zero as well, which is half of the work.

use sha2::Sha256;
use sha2::block_api::compress256;
use sha2::digest::common::hazmat::{SerializableState, SerializedState};

const BLOCK: u64 = 64;
/// Shorter runs are not worth the detour.
const LONG: u64 = 16 * BLOCK;
/// Where the number of blocks, and the bytes of an unfinished block, stand in a saved state.
const COUNT: std::ops::Range<usize> = 32..40;
const PENDING: usize = 40;

/// The constants of SHA-256 (FIPS 180-4, 4.2.2).
const K: [u32; 64] = [
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
];

/// Adds that many zeros to each of the digests.
pub(super) fn add(digests: &mut [&mut Sha256], count: u64) {
    let alone_in_hardware = digests.len() == 1 && is_in_hardware();
    if count < LONG || alone_in_hardware {
        digests.iter_mut().for_each(|one| plainly(one, count));
        return;
    }
    // Wherever in a block they stand, so many whole ones lie before all of them.
    let blocks = (count - (BLOCK - 1)) / BLOCK;
    let mut states = Vec::with_capacity(digests.len());
    let mut left = Vec::with_capacity(digests.len());
    for digest in digests.iter_mut() {
        let begun = u64::from(digest.serialize()[PENDING]);
        let first = (BLOCK - begun) % BLOCK;
        plainly(digest, first);
        states.push(state_of(digest));
        left.push(count - first - blocks * BLOCK);
    }
    compress_all(&mut states, blocks);
    for ((digest, state), left) in digests.iter_mut().zip(&states).zip(left) {
        match behind(digest, state, blocks) {
            Some(further) => **digest = further,
            None => plainly(digest, blocks * BLOCK),
        }
        plainly(digest, left);
    }
}

/// Adds zeros as if they were any bytes.
fn plainly(digest: &mut Sha256, mut count: u64) {
    const ZEROS: [u8; 16 << 10] = [0; 16 << 10];
    while count > 0 {
        let step = usize::try_from(count).map_or(ZEROS.len(), |count| count.min(ZEROS.len()));
        sha2::Digest::update(digest, &ZEROS[..step]);
        count -= step as u64;
    }
}

/// The eight words that a digest has come to.
fn state_of(digest: &Sha256) -> [u32; 8] {
    let saved = digest.serialize();
    let (words, _) = saved[..COUNT.start].as_chunks::<4>();
    let mut state = [0; 8];
    for (word, bytes) in state.iter_mut().zip(words) {
        *word = u32::from_le_bytes(*bytes);
    }
    state
}

/// The same digest when so many more blocks have led to `state`; `None` if the crate `sha2` keeps
/// its state in another way than it did.
fn behind(digest: &Sha256, state: &[u32; 8], blocks: u64) -> Option<Sha256> {
    let mut saved: SerializedState<Sha256> = digest.serialize();
    for (word, bytes) in state.iter().zip(saved.chunks_exact_mut(4)) {
        bytes.copy_from_slice(&word.to_le_bytes());
    }
    let done = u64::from_le_bytes(saved[COUNT].try_into().ok()?);
    saved[COUNT].copy_from_slice(&(done + blocks).to_le_bytes());
    Sha256::deserialize(&saved).ok()
}

fn compress_all(states: &mut [[u32; 8]], blocks: u64) {
    #[cfg(target_arch = "x86_64")]
    if let [one, other] = states
        && is_in_hardware()
        && std::arch::is_x86_feature_detected!("sse4.1")
    {
        // SAFETY: the processor has the features that the function enables.
        #[allow(unsafe_code)]
        return unsafe { compress_pair([one, other], blocks) };
    }
    for _ in 0..blocks {
        states.iter_mut().for_each(compress);
    }
}

/// Two digests in the time of one: they take turns instruction by instruction.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "sha,sse4.1")]
fn compress_pair(states: [&mut [u32; 8]; 2], blocks: u64) {
    use std::arch::x86_64::{
        _mm_add_epi32 as add, _mm_extract_epi32 as word, _mm_set_epi32 as words,
        _mm_sha256rnds2_epu32 as two_rounds,
    };
    let mut pair = states.each_ref().map(|state| {
        let [a, b, c, d, e, f, g, h] = state.map(u32::cast_signed);
        (words(a, b, e, f), words(c, d, g, h))
    });
    let constants = K.map(u32::cast_signed);
    for _ in 0..blocks {
        let mut work = pair;
        for &[first, second] in constants.as_chunks::<2>().0 {
            for (abef, cdgh) in &mut work {
                (*abef, *cdgh) = (two_rounds(*cdgh, *abef, words(0, 0, second, first)), *abef);
            }
        }
        for (state, more) in pair.iter_mut().zip(work) {
            *state = (add(state.0, more.0), add(state.1, more.1));
        }
    }
    for (state, halves) in states.into_iter().zip(pair) {
        let split = |it| [word::<3>(it), word::<2>(it), word::<1>(it), word::<0>(it)];
        let ([a, b, e, f], [c, d, g, h]) = (split(halves.0), split(halves.1));
        *state = [a, b, c, d, e, f, g, h].map(i32::cast_unsigned);
    }
}

/// One block of zeros.
fn compress(state: &mut [u32; 8]) {
    if is_in_hardware() {
        compress256(state, &[[0; 64]]);
    } else {
        compress_without_schedule(state);
    }
}

/// One block of zeros, of whose message schedule there is nothing to add.
fn compress_without_schedule(state: &mut [u32; 8]) {
    let mut work = *state;
    for eight in K.as_chunks::<8>().0 {
        // The names a to h move on by one each round, not the values.
        for (turn, constant) in eight.iter().enumerate() {
            round(&mut work, turn, *constant);
        }
    }
    for (word, more) in state.iter_mut().zip(work) {
        *word = word.wrapping_add(more);
    }
}

#[inline(always)]
fn round(work: &mut [u32; 8], turn: usize, constant: u32) {
    let place = |name: usize| (8 + name - turn) % 8;
    let [a, b, c, d, e, f, g, h] = std::array::from_fn(|name| work[place(name)]);
    let choice = g ^ (e & (f ^ g));
    let majority = (a & b) | (c & (a | b));
    let first = (h.wrapping_add(constant).wrapping_add(choice))
        .wrapping_add(e.rotate_right(6) ^ e.rotate_right(11) ^ e.rotate_right(25));
    let second = majority.wrapping_add(a.rotate_right(2) ^ a.rotate_right(13) ^ a.rotate_right(22));
    work[place(3)] = d.wrapping_add(first);
    work[place(7)] = first.wrapping_add(second);
}

/// Whether the crate `sha2` uses instructions that are faster than all this.
fn is_in_hardware() -> bool {
    #[cfg(target_arch = "x86_64")]
    return std::arch::is_x86_feature_detected!("sha");
    #[cfg(target_arch = "aarch64")]
    return std::arch::is_aarch64_feature_detected!("sha2");
    #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::Digest as _;

    /// Digests that stand at different places of their blocks, alone and together.
    #[test]
    fn zeros_are_bytes_like_others() {
        for count in [0, 1, 63, 64, 1023, 1024, 1086, 1087, 1088, 70_000] {
            for before in [vec![0], vec![5], vec![0, 64], vec![1, 63], vec![130, 7, 64]] {
                let begun = before.iter().map(|&length| {
                    let mut digest = Sha256::new();
                    digest.update(vec![7; length]);
                    digest
                });
                let mut digests: Vec<Sha256> = begun.collect();
                add(&mut digests.iter_mut().collect::<Vec<_>>(), count);
                for (mut digest, length) in digests.into_iter().zip(before) {
                    digest.update(b"end");
                    let zeros = vec![0; usize::try_from(count).unwrap()];
                    let all = [vec![7; length], zeros, b"end".to_vec()].concat();
                    assert_eq!(digest.finalize(), Sha256::digest(all), "{length}, {count}");
                }
            }
        }
    }

    /// Whatever this machine has.
    #[test]
    fn nothing_is_missing_without_the_schedule() {
        let (mut plain, mut short) = ([3; 8], [3; 8]);
        for _ in 0..3 {
            compress256(&mut plain, &[[0; 64]]);
            compress_without_schedule(&mut short);
        }
        assert_eq!(plain, short);
    }
}
