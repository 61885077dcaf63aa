//! Checks the repository's own workflows.

use crate::support::tools::act::lint;
use crate::support::{must, must_fail, repository, run, scratch};
use crate::workflows::list_steps;
use std::process::Command;

#[test]
fn ci_workflow_passes_lint_and_runs_the_gate() {
    let workflow = repository().join(".github/workflows/ci.yml");
    lint(&workflow);
    let text = fs_err::read_to_string(workflow).unwrap();
    assert!(
        text.contains("command: [.ci/run, make test-cheap RERUN=1]\n"),
        "{text}"
    );
}

#[test]
fn scheduled_workflow_passes_lint_and_runs_every_long_group() {
    let workflow = repository().join(".github/workflows/long.yml");
    lint(&workflow);
    let text = fs_err::read_to_string(workflow).unwrap();
    assert!(text.contains("- run: make test-long RERUN=1 GROUP=${{ matrix.group }}\n"));
    let (_, matrix) = text.split_once("  group:\n").unwrap();
    let listed: Vec<&str> = (matrix.lines())
        .map_while(|line| line.trim().strip_prefix("- "))
        .collect();
    let main = fs_err::read_to_string(repository().join("tests/long/main.rs")).unwrap();
    let groups: Vec<&str> = (main.lines())
        .filter_map(|line| line.strip_circumfix("mod ", ';'))
        .filter(|module| *module != "support")
        .collect();
    assert_eq!(listed, groups, "list the groups of tests/long in long.yml");

    let find_image = |text: &str| {
        let line = text.lines().find(|line| line.contains("image: rust:"));
        line.unwrap().to_owned()
    };
    let gate = fs_err::read_to_string(repository().join(".github/workflows/ci.yml")).unwrap();
    assert_eq!(find_image(&text), find_image(&gate));
}

/// `artifacts::dist` in the long tests covers the archives themselves.
#[test]
fn release_workflow_passes_lint_checks_the_tag_and_signs() {
    const WORKFLOW: &str = ".github/workflows/release.yml";
    lint(&repository().join(WORKFLOW));
    let dir = scratch();
    let bash = |script: &str| {
        let mut bash = Command::new("bash");
        bash.current_dir(dir.path()).args(["-ec", script]);
        bash.env("RUNNER_TEMP", dir.path());
        bash
    };
    let steps = list_steps(WORKFLOW);
    let step = |name: &str| bash(&steps.iter().find(|step| step.0 == name).unwrap().1);
    let prepare = r#"mkdir packaging dist; cp "$NOTES" packaging; echo sums >dist/SHA256SUMS
        printf 'word\nword\n' | minisign -G -p public -s secret"#;
    must(bash(prepare).env("NOTES", repository().join("packaging/notes")));

    for (tag, date, status) in [
        ("v1.2.0", "unreleased", 1),
        ("v1.1.0", "2030-01-02", 1),
        ("v1.2.0", "2030-01-02", 0),
    ] {
        let changelog =
            format!("# Changelog\n## 1.2.0 - {date}\n### Added\nnew\n## 1.1.0 - 2030-01-01\nold\n");
        fs_err::write(dir.path().join("CHANGELOG.md"), changelog).unwrap();
        must(&mut bash("rm -rf release"));
        must_fail(step("Write the notes").env("GITHUB_REF_NAME", tag), status);
    }
    assert_eq!(must(&mut bash("cat release/notes.md")), "### Added\nnew\n");

    let unsigned = run(step("Sign the checksums").env("SIGN_KEY", ""));
    assert!(unsigned.stdout.starts_with(b"::error::") && !unsigned.status.success());
    let key = must(&mut bash("cat secret"));
    must(step("Sign the checksums").envs([("SIGN_KEY", &*key), ("SIGN_PASSPHRASE", "word")]));
    must(&mut bash("minisign -V -p public -m dist/SHA256SUMS"));
}
