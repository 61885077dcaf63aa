//! Selects the SHA-256 implementation for this CPU.

use super::portable::{self, Block, LANES, State};
use sha2::block_api::compress256;
use std::sync::atomic::{AtomicBool, Ordering};

static INSTRUCTIONS_DISABLED: AtomicBool = AtomicBool::new(false);

/// Disables the CPU's SHA instructions, to measure how imgbuild performs without them.
pub fn disable_sha_instructions() {
    INSTRUCTIONS_DISABLED.store(true, Ordering::Relaxed);
}

pub(super) fn instructions_disabled() -> bool {
    INSTRUCTIONS_DISABLED.load(Ordering::Relaxed)
}

/// A SHA-256 implementation that this CPU supports.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backend(Features);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Features {
    Sha,
    #[cfg(target_arch = "x86_64")]
    Avx2,
    /// SSE2 or NEON, which every 64-bit processor has.
    Baseline,
}

#[allow(
    unsafe_code,
    reason = "calls functions that need the detected features"
)]
impl Backend {
    pub(super) fn current() -> Self {
        if has_sha_instructions() && !instructions_disabled() {
            Self(Features::Sha)
        } else {
            Self::without_instructions()
        }
    }

    fn without_instructions() -> Self {
        #[cfg(target_arch = "x86_64")]
        if is_x86_feature_detected!("avx2") && is_x86_feature_detected!("bmi2") {
            return Self(Features::Avx2);
        }
        Self(Features::Baseline)
    }

    #[cfg(test)]
    pub(super) fn all() -> [Self; 3] {
        let baseline = Self(Features::Baseline);
        [Self::current(), Self::without_instructions(), baseline]
    }

    /// Returns the number of digests that [`Self::compress_zeros`] updates in parallel.
    pub(super) fn width(self) -> usize {
        match self.0 {
            Features::Sha => 2,
            #[cfg(target_arch = "x86_64")]
            Features::Avx2 => LANES,
            Features::Baseline => 4,
        }
    }

    /// Whether [`Self::compress_each`] is faster than hashing each message separately.
    pub(super) fn has_wide_lanes(self) -> bool {
        self.width() == LANES
    }

    pub(super) fn compress(self, state: &mut State, blocks: &[Block]) {
        match self.0 {
            Features::Sha => compress256(state, blocks),
            // SAFETY: this variant is only chosen if the processor has the features.
            #[cfg(target_arch = "x86_64")]
            Features::Avx2 => unsafe { x86::compress(state, blocks) },
            Features::Baseline => portable::compress(state, blocks),
        }
    }

    /// Feeds the first `count` blocks of each message into the corresponding state.
    pub(super) fn compress_each(
        self,
        states: &mut [State; LANES],
        messages: [&[Block]; LANES],
        count: usize,
    ) {
        #[cfg(target_arch = "x86_64")]
        if self.0 == Features::Avx2 {
            // SAFETY: this variant is only chosen if the processor has the features.
            return unsafe { x86::compress_each(states, messages, count) };
        }
        portable::compress_each(states, messages, count);
    }

    /// Feeds `count` zero blocks into each state.
    pub(super) fn compress_zeros(self, states: &mut [State], count: u64) {
        for group in states.chunks_mut(self.width()) {
            match (self.0, group) {
                // SAFETY: this variant is only chosen if the processor has the features.
                #[cfg(target_arch = "x86_64")]
                (Features::Sha, [one, other]) => unsafe { x86::zeros_pair([one, other], count) },
                (Features::Sha, group) => {
                    for state in group {
                        zeros_as_data(state, count);
                    }
                }
                (_, group @ [_]) => portable::compress_zeros::<1>(group, count),
                // SAFETY: this variant is only chosen if the processor has the features.
                #[cfg(target_arch = "x86_64")]
                (Features::Avx2, group) => unsafe { x86::compress_zeros(group, count) },
                (Features::Baseline, group) => portable::compress_zeros::<4>(group, count),
            }
        }
    }
}

fn zeros_as_data(state: &mut State, mut count: u64) {
    static ZEROS: [Block; 256] = [[0; 64]; 256];
    while count > 0 {
        let step = usize::try_from(count).map_or(ZEROS.len(), |count| count.min(ZEROS.len()));
        compress256(state, &ZEROS[..step]);
        count -= step as u64;
    }
}

/// Whether the CPU has the SHA-256 instructions that the `sha2` crate uses.
fn has_sha_instructions() -> bool {
    #[cfg(target_arch = "x86_64")]
    return is_x86_feature_detected!("sha") && is_x86_feature_detected!("sse4.1");
    #[cfg(target_arch = "aarch64")]
    return std::arch::is_aarch64_feature_detected!("sha2");
    #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
    false
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    use super::super::portable::{self, Block, K, LANES, State};

    #[target_feature(enable = "avx2,bmi2")]
    pub(super) fn compress(state: &mut State, blocks: &[Block]) {
        portable::compress(state, blocks);
    }

    #[target_feature(enable = "avx2,bmi2")]
    pub(super) fn compress_each(
        states: &mut [State; LANES],
        messages: [&[Block]; LANES],
        count: usize,
    ) {
        portable::compress_each(states, messages, count);
    }

    #[target_feature(enable = "avx2,bmi2")]
    pub(super) fn compress_zeros(states: &mut [State], count: u64) {
        portable::compress_zeros::<LANES>(states, count);
    }

    /// Updates two digests at the cost of one. Each SHA instruction depends on the result of the
    /// previous one, so interleaving a second digest hides the latency.
    #[target_feature(enable = "sha,sse4.1")]
    pub(super) fn zeros_pair(states: [&mut State; 2], count: u64) {
        use std::arch::x86_64::{
            _mm_add_epi32 as add, _mm_extract_epi32 as word, _mm_set_epi32 as words,
            _mm_sha256rnds2_epu32 as two_rounds,
        };
        let mut pair = states.each_ref().map(|state| {
            let [a, b, c, d, e, f, g, h] = state.map(u32::cast_signed);
            (words(a, b, e, f), words(c, d, g, h))
        });
        let constants = K.map(u32::cast_signed);
        for _ in 0..count {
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
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn reference(mut state: State, blocks: &[Block]) -> State {
        compress256(&mut state, blocks);
        state
    }

    proptest! {
        #[test]
        fn every_backend_matches_sha2(
            start: State,
            blocks in proptest::collection::vec(any::<Block>(), 0..20),
        ) {
            for backend in Backend::all() {
                let mut state = start;
                backend.compress(&mut state, &blocks);
                prop_assert_eq!(state, reference(start, &blocks), "{:?}", backend);
            }
        }

        #[test]
        fn lanes_hash_their_messages_independently(
            starts: [State; LANES],
            messages: [[Block; 3]; LANES],
            count in 0_usize..=3,
        ) {
            for backend in Backend::all() {
                let mut states = starts;
                backend.compress_each(&mut states, messages.each_ref().map(|m| &m[..]), count);
                for lane in 0..LANES {
                    let expected = reference(starts[lane], &messages[lane][..count]);
                    prop_assert_eq!(states[lane], expected, "{:?}", backend);
                }
            }
        }

        #[test]
        fn compress_zeros_handles_any_number_of_states(
            starts in proptest::collection::vec(any::<State>(), 0..20),
            count in 0_usize..300,
        ) {
            let zeros = vec![[0; 64]; count];
            let expected: Vec<State> = starts.iter().map(|&start| reference(start, &zeros)).collect();
            for backend in Backend::all() {
                let mut states = starts.clone();
                backend.compress_zeros(&mut states, count as u64);
                prop_assert_eq!(&states, &expected, "{:?}", backend);
            }
        }
    }
}
