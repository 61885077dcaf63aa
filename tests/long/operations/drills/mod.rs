//! Plays each row of the first table in docs/backup.md on the cluster with a past, twice in a row.
//!
//! The drills of a test follow each other on one cluster, so each adds to the past of the next.
//! `IMGBUILD_TEST_DRILL=spare,theft` plays only those with these names.

mod losses;
mod outages;
mod space;

use crate::support::nodes::past::{Past, judge::Users};
use crate::support::repository;
use std::collections::BTreeSet;

struct Drill {
    name: &'static str,
    /// The first words of its row.
    row: &'static str,
    /// Causes the trouble, and repairs it. The number of the round is 0 or 1.
    play: fn(&Past, usize),
}

fn play(members: usize, drills: &[Drill]) {
    let filter = std::env::var("IMGBUILD_TEST_DRILL").unwrap_or_default();
    let is_chosen = |drill: &&Drill| filter.split(',').any(|text| drill.name.contains(text));
    let past = Past::start(members);
    for drill in drills.iter().filter(is_chosen) {
        for round in 0..2 {
            eprintln!("== {}, round {round}, {members} members", drill.name);
            past.write_note(&format!("{}-{round}", drill.name));
            (drill.play)(&past, round);
            past.assert_intact(Users::Unchanged);
        }
    }
}

#[test]
fn every_row_has_a_drill() {
    let page = fs_err::read_to_string(repository().join("docs/backup.md")).unwrap();
    let table = page.lines().skip_while(|line| !line.starts_with("|---"));
    let rows = table.skip(1).map_while(|line| line.strip_prefix("| "));
    let drills = [outages::DRILLS, losses::DRILLS, space::DRILLS];
    let mut unused = BTreeSet::from_iter(drills.into_iter().flatten().map(|drill| drill.row));
    for row in rows {
        let has_drill = unused
            .extract_if(.., |words| row.starts_with(words))
            .count()
            > 0;
        assert!(has_drill, "no drill plays the row {row:?}");
    }
    assert!(unused.is_empty(), "not in the table: {unused:?}");
}

#[test]
fn two_members_recover_from_outages() {
    play(2, outages::DRILLS);
}

#[test]
fn three_members_recover_from_outages() {
    play(3, outages::DRILLS);
}

#[test]
fn two_members_recover_from_losses() {
    play(2, losses::DRILLS);
}

#[test]
fn three_members_recover_from_losses() {
    play(3, losses::DRILLS);
}

#[test]
fn two_members_recover_from_a_lack_of_space() {
    play(2, space::DRILLS);
}

#[test]
fn three_members_recover_from_a_lack_of_space() {
    play(3, space::DRILLS);
}
