//! Runs the runner in a tiny workspace with real test programs. Like the long tests, this needs root.
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::os::unix::process::CommandExt as _;
use std::process::Command;

const MANIFEST: &str = r#"
[package]
name = "tiny"
edition = "2024"

[[test]]
name = "long"
path = "tests/long/main.rs"
"#;

/// Each test logs its name and process, and runs the script in the variable with its name.
const MAIN: &str = r#"
mod a;
mod b;
mod c;
fn step(name: &str) {
    let script = format!("echo {name} $PPID >>target/ran; eval \"${name}\"");
    assert!(std::process::Command::new("sh").args(["-c", &script]).status().unwrap().success());
}
"#;

const RULES: &str = r#"
irrelevant = ["docs/*.md", "benches/**", "tests/long/results"]
variables = ["PART"]
shared_processes = ["a::shared"]

[[row]]
tests = ["b::expensive"]
inputs.only = ["product.lock#content.program", "tests/long/b/**"]

[[row]]
tests = ["c"]
inputs.also = ["benches/used"]
"#;

const GROUP_A: &str = r#"
#[test] fn plain() { crate::step("plain") }
mod shared {
    #[test] fn first() { crate::step("first") }
    #[test] fn second() { crate::step("second") }
}
"#;

const GROUP_B: &str = r#"
pub const PAGE: &str = "docs/read.md";
#[test] fn expensive() { crate::step("expensive") }
#[test] fn reader() { crate::step("reader") }
"#;

const GROUP_C: &str =
    r#"#[test] fn borrower() { let _ = crate::b::PAGE; crate::step("borrower") }"#;

struct Workspace(tempfile::TempDir);

impl Workspace {
    fn new() -> Self {
        let workspace = Self(tempfile::tempdir().unwrap());
        for (path, text) in [
            ("Cargo.toml", MANIFEST),
            (".gitignore", "/target\n"),
            ("product.lock", "[content]\nprogram = 1\n"),
            ("docs/read.md", ""),
            ("tests/long/inputs.toml", RULES),
            ("tests/long/main.rs", MAIN),
            ("tests/long/a/mod.rs", GROUP_A),
            ("tests/long/b/mod.rs", GROUP_B),
            ("tests/long/c/mod.rs", GROUP_C),
        ] {
            let path = workspace.0.path().join(path);
            fs_err::create_dir_all(path.parent().unwrap()).unwrap();
            fs_err::write(path, text).unwrap();
        }
        workspace.run("cargo generate-lockfile --offline && git init --quiet", 0);
        workspace
    }

    /// Runs a script that must end with this code, and returns all that it has printed.
    #[track_caller]
    fn run(&self, script: &str, code: i32) -> String {
        let mut sh = Command::new("sh");
        sh.current_dir(self.0.path()).args(["-c", script]);
        sh.env("RUNNER", env!("CARGO_BIN_EXE_test-runner"));
        sh.env_remove("CARGO_TARGET_DIR").env_remove("TEST_REPORT");
        let output = sh.process_group(0).output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{script}\n{printed}");
        printed
    }

    /// Returns the tests that have run since the last call, sorted.
    fn take_started(&self) -> String {
        let script = "touch target/ran; cut -d ' ' -f 1 target/ran | sort | xargs; rm target/ran";
        self.run(script, 0).trim().to_owned()
    }

    fn list_pending(&self) -> Vec<String> {
        let listed = self.run("$RUNNER long --pending 2>/dev/null", 0);
        let tidy = |line: &str| Vec::from_iter(line.split_whitespace()).join(" ");
        listed.lines().map(tidy).collect()
    }

    fn read_entry(&self, test: &str) -> Vec<String> {
        let line = self.run(&format!("grep '^{test} ' tests/long/results"), 0);
        line.split_whitespace().map(str::to_owned).collect()
    }
}

#[test]
fn result_counts_until_an_input_changes() {
    let workspace = Workspace::new();
    workspace.run("$RUNNER long", 0);
    let everything = "plain first second reader borrower";
    for (edit, outdated) in [
        ("git add . && touch product.lock", ""),
        ("echo >docs/other.md; mkdir benches; echo >benches/new", ""),
        ("echo >benches/used", "borrower"),
        ("echo >docs/read.md", "reader borrower"),
        ("echo >tests/long/a/script", "plain first second"),
        ("echo >tests/long/b/script", "expensive reader borrower"),
        ("echo >unknown", everything),
        ("chmod +x unknown", everything),
        ("git add . && rm unknown", everything),
        ("echo packages = 2 >>product.lock", everything),
        (
            "sed -i s/1/2/ product.lock",
            "plain first second expensive reader borrower",
        ),
    ] {
        workspace.run(edit, 0);
        let pending = workspace.list_pending();
        let names = pending.iter().map(|line| line.rsplit(':').next().unwrap());
        assert_eq!(Vec::from_iter(names).join(" "), outdated, "{edit}");
        workspace.run("$RUNNER long", 0);
    }
}

#[test]
fn record_resumes_in_a_new_clone_and_keeps_no_history() {
    let workspace = Workspace::new();
    let printed = workspace.run("second=false reader=false $RUNNER long a b", 1);
    assert!(printed.contains("b::reader ended with"), "{printed}");
    let table = "a                  3      2      1";
    assert!(printed.contains(table), "{printed}");
    assert_eq!(
        workspace.run("cut -d ' ' -f 2 target/ran | sort -u | wc -l", 0),
        "4\n"
    );
    let pending = [
        "failed a::shared::second",
        "failed b::reader",
        "never-run c::borrower",
    ];
    assert_eq!(workspace.list_pending(), pending);

    let clone = Workspace(tempfile::tempdir().unwrap());
    let commit = "git add . && git -c user.name=a -c user.email=a@example.org commit -m results";
    workspace.run(commit, 0);
    clone.run(&format!("git clone {:?} .", workspace.0.path()), 0);
    clone.run("$RUNNER long", 0);
    assert_eq!(clone.take_started(), "borrower reader second");
    clone.run("$RUNNER long", 0);
    assert_eq!(clone.take_started(), "");
    clone.run("plain=false $RUNNER long --rerun a::plain", 1);
    assert_eq!(clone.list_pending(), ["failed a::plain"]);

    clone.run(
        "echo >tests/long/c/mod.rs; sed -i 's/\"c\"/\"b\"/' tests/long/inputs.toml",
        0,
    );
    clone.run("$RUNNER long", 0);
    assert_eq!(clone.run("grep -c :: tests/long/results", 0), "5\n");
}

#[test]
fn partial_run_an_edit_meanwhile_and_an_interruption_prove_nothing() {
    let workspace = Workspace::new();
    workspace.run("PART=1 $RUNNER long a::plain", 0);
    assert_eq!(workspace.list_pending()[0], "outdated a::plain");

    workspace.run("plain='touch edit' $RUNNER long a::plain", 1);
    workspace.run("rm edit", 0);
    assert_eq!(workspace.list_pending()[0], "outdated a::plain");

    let printed = workspace.run("reader='kill -TERM 0' exec $RUNNER long b::reader", 2);
    assert!(printed.contains("interrupted"), "{printed}");
    let pending = workspace.list_pending();
    assert!(pending.contains(&"never-run b::reader".to_owned()));
}

#[test]
fn longest_test_starts_first_and_killed_processes_count() {
    let workspace = Workspace::new();
    // The PID namespace ends after the loop has used two seconds, and nothing reaps that.
    let script = r#"(while :; do :; done) &
        until [ "$(cut -d ' ' -f 14 /proc/$!/stat)" -gt 210 ]; do sleep 0.1; done"#;
    fs_err::write(workspace.0.path().join("busy"), script).unwrap();
    workspace.run(
        "reader='unshare --pid --fork --mount-proc sh busy' $RUNNER long b",
        0,
    );
    let cpu_seconds: u32 = workspace.read_entry("b::reader")[2].parse().unwrap();
    assert!(cpu_seconds >= 2, "{cpu_seconds}");

    workspace.run(
        "sed -Ei 's/(reader passed .+) .+ /\\1 9999 /' tests/long/results",
        0,
    );
    let started = workspace.run("$RUNNER long --rerun b 2>&1 | grep ^starting", 0);
    assert_eq!(started, "starting b::reader\nstarting b::expensive\n");
}

#[test]
fn unknown_names_are_refused() {
    let workspace = Workspace::new();
    let error = workspace.run("$RUNNER long a::pla", 2);
    assert!(error.contains("the groups are: a b c"), "{error}");
    let error = workspace.run("rm product.lock; $RUNNER long", 2);
    assert!(error.contains("content.program does not exist"), "{error}");
    let error = workspace.run("echo >tests/long/c/mod.rs; $RUNNER long", 2);
    assert!(
        error.contains("no test or module is named \"c\""),
        "{error}"
    );
}

#[test]
fn gate_runs_every_program_and_reports_a_failure() {
    let workspace = Workspace::new();
    workspace.run(
        "echo '#[test] fn extra() {}' >tests/more.rs; $RUNNER long",
        0,
    );
    workspace.take_started();
    let gate = "$RUNNER gate --report report -- --tests";
    workspace.run(&format!("touch report; reader=false {gate}"), 1);
    let all = "borrower expensive first plain reader second";
    assert_eq!(workspace.take_started(), all);
    let report = workspace.run("cat report", 0);
    for text in ["/more extra\n", "/long a::plain\n", "thread 'b::reader'"] {
        assert!(report.contains(text), "{text:?} in {report}");
    }

    workspace.run(gate, 0);
    workspace.run("$RUNNER gate --wrapper 'env plain=false' -- --tests", 1);
    workspace.run("echo broken >tests/more.rs; $RUNNER gate -- --tests", 2);
}
