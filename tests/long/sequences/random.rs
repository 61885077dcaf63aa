//! The gate plays the seeds below 3, and the sequences that have found faults.

use crate::support::nodes::sequences::{assert_holds, assert_seeds_hold};
use crate::support::tool;
use std::ops::Range;

/// With `SEQUENCE=JSON`, or `SEEDS` such as `7,100..200`, it plays those instead.
#[test]
fn random_sequences_break_no_rule() {
    if let Ok(sequence) = std::env::var("SEQUENCE") {
        return assert_holds(&sequence);
    }
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| derive_seeds());
    eprintln!("SEEDS={seeds}");
    assert_seeds_hold(seeds.split(',').flat_map(parse_seeds), 3);
}

/// Returns 30 seeds for this commit. New seeds find more than the same ones again.
fn derive_seeds() -> String {
    let commit = tool("git", &["rev-parse", "HEAD"]);
    let first = u64::from_str_radix(&commit[..8], 16).unwrap();
    format!("{first}..{}", first + 30)
}

pub(super) fn parse_seeds(text: &str) -> Range<u64> {
    let parse = |number: &str| number.parse::<u64>().unwrap();
    match text.split_once("..") {
        Some((first, end)) => parse(first)..parse(end),
        None => parse(text)..parse(text) + 1,
    }
}

#[test]
fn damaged_value_is_found_and_repaired() {
    assert_holds(r#"[{"mishap": {"damaged-value": 1}}]"#);
}

#[test]
fn damaged_value_is_not_copied_to_the_replacement_of_a_lost_node() {
    assert_holds(r#"[{"mishap": {"damaged-value": 0}}, {"mishap": {"lost-node": 2}}]"#);
}

#[test]
fn replacement_with_a_small_disk_stops_no_writes() {
    assert_holds(r#"[{"mishap": {"small-disk": 2}}]"#);
}

#[test]
fn damaged_value_in_a_large_database_is_found_on_request() {
    assert_holds(r#"[{"mishap": {"small-disk": 1}}, {"mishap": {"damaged-value": 2}}]"#);
}

#[test]
fn nodes_that_start_early_can_be_added() {
    assert_holds(r#"[{"mishap": {"early-start": {"is_first_off": false}}}]"#);
}

#[test]
fn new_nodes_wait_for_a_member_that_is_off_and_can_be_added() {
    assert_holds(r#"[{"mishap": {"early-start": {"is_first_off": true}}}]"#);
}

#[test]
fn power_cuts_bring_back_no_replaced_ca() {
    assert_holds(r#"[{"mishap": {"cuts-after-new-ca": 0}}]"#);
}

#[test]
fn lock_from_any_stage_of_a_new_secret_gives_no_access_back() {
    assert_holds(
        r#"[{"team": {"action": {"replace": "secret"}}},
            {"team": {"action": {"replace": "secret"}}},
            {"team": {"colleague": true, "action": {"accident": [{"reverted": 1}, "renew"]}}},
            {"team": {"action": {"replace": "secret"}}},
            {"team": {"colleague": true, "action": {"accident": [{"stale": 1}, "deploy"]}}},
            {"team": {"action": {"accident": [{"merged": {"age": 9, "takes_branch": true}}, "build"]}}}]"#,
    );
}

#[test]
fn deleted_lock_is_taken_back_from_the_nodes() {
    assert_holds(
        r#"[{"team": {"action": {"replace": "ca"}}},
            {"team": {"colleague": true, "action": {"accident": ["renamed", "deploy"]}}},
            {"team": {"action": {"replace": "ca"}}},
            {"team": {"action": {"replace": "ca"}}},
            {"team": {"action": {"replace": "ca"}}},
            {"team": {"action": {"accident": ["lock-deleted", "build"]}}}]"#,
    );
}

#[test]
fn checkout_from_before_a_new_secret_is_led_back() {
    assert_holds(
        r#"[{"team": {"action": {"replace": "secret"}}},
            {"team": {"action": {"accident": [{"stale": 9}, "build"]}}}]"#,
    );
}
