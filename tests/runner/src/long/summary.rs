//! Prints the record for the selected tests.

use super::inputs::InputDigests;
use super::record::{Record, State};
use super::rules::group_of;
use std::collections::BTreeMap;

#[derive(Default)]
struct Totals {
    tests: usize,
    passed: usize,
    failed: usize,
    cpu_seconds: u64,
}

pub(super) fn print_groups(record: &Record, digests: &InputDigests) {
    let mut groups = BTreeMap::<_, Totals>::new();
    for (test, digest) in digests {
        let (totals, state) = (
            groups.entry(group_of(test)).or_default(),
            record.state(test, digest),
        );
        totals.tests += 1;
        totals.passed += usize::from(state == State::Passed);
        totals.failed += usize::from(state == State::Failed);
        totals.cpu_seconds += record.get(test).map_or(0, |entry| entry.cpu_seconds);
    }
    println!("\ngroup          tests passed failed CPU minutes");
    for (group, totals) in groups {
        let (tests, passed, failed) = (totals.tests, totals.passed, totals.failed);
        let minutes = totals.cpu_seconds.div_ceil(60);
        println!("{group:14} {tests:5} {passed:6} {failed:6} {minutes:11}");
    }
}

/// Lists the tests that have not passed, and returns their number.
pub(super) fn print_pending(record: &Record, digests: &InputDigests) -> usize {
    let mut count = 0;
    for (test, digest) in digests {
        let state = match record.state(test, digest) {
            State::Passed => continue,
            State::Failed => "failed",
            State::Outdated => "outdated",
            State::NeverRun => "never-run",
        };
        println!("{state:9} {test}");
        count += 1;
    }
    count
}
