//! The machines that `imgbuild run` imitates are described and tried: each is in the documents' table, and in
//! one of the tests that boot.

use super::committed;
use imgbuild_lab::profile::PROFILES;

const PAGE: &str = "docs/virtual-machines.md";
const TESTS: [&str; 2] = [
    "tests/boots/virtual_machines.rs",
    "tests/long/platforms/machines.rs",
];

#[test]
fn every_machine_is_in_the_documents() {
    let page = committed(PAGE);
    let rows = page
        .lines()
        .skip_while(|line| !line.starts_with("| `--machine` |"));
    let rows = rows.skip(2).take_while(|line| !line.is_empty());
    let rows: Vec<&str> = rows.collect();
    let expected: Vec<String> = PROFILES
        .iter()
        .map(|one| format!("| `{}` | {} | {} |", one.name, one.platform, one.summary()))
        .collect();
    assert_eq!(
        rows, expected,
        "{PAGE} has other machines (left) than the program"
    );
}

#[test]
fn every_machine_boots_in_a_test() {
    let tests = TESTS.map(committed).concat();
    for machine in PROFILES {
        let named = format!("forms_a_cluster(\"{}\"", machine.name);
        assert!(tests.contains(&named), "{TESTS:?} lack {}", machine.name);
    }
}
