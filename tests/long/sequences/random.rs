//! The gate plays the seeds below 3, and the sequences that have found faults.

use crate::support::nodes::sequences::{assert_holds, assert_seeds_hold};
use std::ops::Range;

/// With `SEQUENCE=JSON`, or `SEEDS` such as `7,100..200`, it plays those instead.
#[test]
fn random_sequences_break_no_rule() {
    if let Ok(sequence) = std::env::var("SEQUENCE") {
        return assert_holds(&sequence);
    }
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| "3..203".to_owned());
    assert_seeds_hold(seeds.split(',').flat_map(parse_seeds), 3);
}

fn parse_seeds(text: &str) -> Range<u64> {
    let parse = |number: &str| number.parse::<u64>().unwrap();
    match text.split_once("..") {
        Some((first, end)) => parse(first)..parse(end),
        None => parse(text)..parse(text) + 1,
    }
}
