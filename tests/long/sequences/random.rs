//! The gate plays the seeds below 3, and the sequences that have found faults.

use crate::support::nodes::sequences::{assert_holds, assert_seeds_hold};

/// With `SEQUENCE=JSON` or `SEEDS=FIRST..END`, it plays those instead.
#[test]
fn random_sequences_break_no_rule() {
    if let Ok(sequence) = std::env::var("SEQUENCE") {
        return assert_holds(&sequence);
    }
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| "3..203".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    assert_seeds_hold(first.parse().unwrap()..end.parse().unwrap(), 3);
}
