//! Reports parser outcomes to libFuzzer.
//!
//! libFuzzer keeps inputs that reach new coverage. Besides the counters in instrumented code, it
//! reads a section of "extra counters" that the program may use freely. Each kind of outcome gets a
//! counter there, so inputs that are rejected for different reasons are kept and mutated even
//! without instrumentation.

#![allow(unsafe_code)] // A named section needs it; the counters in it are plain atomics.

use std::fmt::Display;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::{AtomicU8, Ordering};

const COUNTERS: usize = 4096;

// The section name is defined by libFuzzer (FuzzerExtraCounters.cpp).
#[used]
#[unsafe(link_section = "__libfuzzer_extra_counters")]
static ANSWERS: [AtomicU8; COUNTERS] = [const { AtomicU8::new(0) }; COUNTERS];

/// Records an outcome: success, or the error message without any quoted input.
pub fn note<T>(answer: &Result<T, impl Display>) {
    match answer {
        Ok(_) => count(""),
        Err(error) => count(&kind(&error.to_string())),
    }
}

/// Reduces an error message to its unquoted letters, so that numbers and quoted input do not create
/// new kinds.
fn kind(text: &str) -> String {
    text.split('"')
        .step_by(2)
        .flat_map(str::chars)
        .filter(|letter| letter.is_ascii_alphabetic())
        .take(60)
        .collect()
}

fn count(kind: &str) {
    let mut hasher = DefaultHasher::new();
    kind.hash(&mut hasher);
    let counters = COUNTERS as u64;
    let place = usize::try_from(hasher.finish() % counters).unwrap_or(0);
    ANSWERS[place].store(1, Ordering::Relaxed);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_text_and_numbers_do_not_affect_the_kind() {
        assert_eq!(
            kind("line 7: \"a\" is not a name"),
            kind("line 12: \"b\" is not a name")
        );
        assert_ne!(
            kind("line 7: \"a\" is not a name"),
            kind("line 7: \"a\" is not a number")
        );
    }
}
