//! Checks that every machine profile of `imgbuild run` is listed in the docs and covered by a boot
//! test.

use super::committed;
use imgbuild_lab::profile::PROFILES;

const PAGE: &str = "docs/virtual-machines.md";
const TESTS: [&str; 2] = [
    "tests/boots/virtual_machines.rs",
    "tests/long/platforms/machines.rs",
];

#[test]
fn every_machine_is_documented() {
    let page = committed(PAGE);
    let rows: Vec<&str> = page
        .lines()
        .skip_while(|line| !line.starts_with("| `--machine` |"))
        .skip(2)
        .take_while(|line| !line.is_empty())
        .collect();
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

#[test]
fn vendor_commands_only_use_files_built_in_the_same_section() {
    let page = committed(PAGE);
    let (_, platforms) = page.split_once("\n## Hypervisors\n").unwrap();
    let (hypervisors, clouds) = platforms.split_once("\n## Clouds\n").unwrap();
    for (path, page) in [("Hypervisors", hypervisors), ("Clouds", clouds)] {
        let built: Vec<&str> = page
            .split("imgbuild build vm-3node --format ")
            .skip(1)
            .filter_map(|rest| rest.split_whitespace().next())
            .flat_map(|formats| formats.split(','))
            .collect();
        for rest in page.split("images/vm-3node/etcd-0.").skip(1) {
            let format = rest
                .split(|c: char| !c.is_ascii_alphanumeric())
                .next()
                .unwrap();
            assert!(built.contains(&format), "{path} never builds .{format}");
        }
    }
}
