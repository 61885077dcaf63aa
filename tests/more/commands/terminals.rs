//! Unusual I/O environments: closed pipes, full disks, limited terminals and missing temporary
//! directories.

use crate::support::fixtures::inputs::{
    assert_says, isolated_build, reference, small_copy, store_with_etcd, sums,
};
use crate::support::{imgbuild, must, must_fail, run, scratch};
use serde_json::Value;
use std::path::Path;
use std::process::Command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_imgbuild");

/// Returns a command that runs a script with `$imgbuild` set to the binary, using the shared store.
fn script(dir: &Path, script: &str) -> Command {
    let mut command = Command::new("bash");
    command.args(["-c", script]).current_dir(dir);
    for (name, value) in imgbuild().get_envs() {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    command.env("imgbuild", PROGRAM);
    command
}

#[test]
fn closed_pipe_does_not_fail_the_command() {
    reference();
    let dir = scratch();
    small_copy(dir.path(), "vm-1node");
    for (at, options) in ["", "--json", "--quiet"].iter().enumerate() {
        let out = format!("out{at}");
        let line = format!(
            "\"$imgbuild\" build ./vm-1node.toml --out {out} {options} 2>&1 | head -n 1 >first; \
             echo \"${{PIPESTATUS[0]}}\""
        );
        let printed = must(&mut script(dir.path(), &line));
        assert_eq!(printed, "0\n", "{options}");
        assert_eq!(sums(&dir.path().join(out)), reference(), "{options}");
    }
    let shown = "\"$imgbuild\" graph ./vm-1node.toml | head -n 1; echo \"${PIPESTATUS[0]}\"";
    let output = run(&mut script(dir.path(), shown));
    assert_eq!(output.stdout, b"digraph \"vm-1node\" {\n0\n");
    assert_eq!(output.stderr, b"");
}

#[test]
fn unwritable_stdout_or_stderr_does_not_stop_a_build() {
    reference();
    let dir = scratch();
    small_copy(dir.path(), "vm-1node");
    for (at, to) in ["2>/dev/full", ">/dev/full", ">/dev/full 2>&1", ">&- 2>&-"]
        .iter()
        .enumerate()
    {
        let out = format!("out{at}");
        let line = format!("\"$imgbuild\" build ./vm-1node.toml --out {out} {to}");
        must(&mut script(dir.path(), &line));
        assert_eq!(sums(&dir.path().join(out)), reference(), "{to}");
    }
    // Failing to write a command's result is an error.
    let error = must_fail(
        &mut script(dir.path(), "\"$imgbuild\" recipes >/dev/full"),
        7,
    );
    assert_says(&error, &["standard output", "No space left"]);
    must_fail(
        &mut script(dir.path(), "\"$imgbuild\" recipes --json >/dev/full"),
        7,
    );
}

#[test]
fn falls_back_when_tmpdir_is_missing() {
    reference();
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-1node");
    let out = dir.path().join("out");
    let mut build = imgbuild();
    build
        .arg("build")
        .arg(recipe)
        .args(["--format", "img.zst", "--out"]);
    must(build.arg(&out));
    // `inspect` decompresses the image to a temporary file.
    let mut inspect = imgbuild();
    inspect.env("TMPDIR", "/nowhere/at all").arg("inspect");
    let output = run(inspect.arg(out.join("etcd-0.img.zst")));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    assert_says(&printed, &["warning: TMPDIR is /nowhere/at all", "/tmp"]);
}

/// Runs imgbuild on a pseudo-terminal using script(1) and returns the output.
fn on_a_terminal(dir: &Path, variables: &[(&str, &str)], line: &str) -> String {
    let mut command = Command::new("script");
    command.args(["--quiet", "--return", "--command"]);
    command.arg(format!("'{PROGRAM}' {line}")).arg("/dev/null");
    command.current_dir(dir);
    for (name, value) in imgbuild().get_envs() {
        if let Some(value) = value {
            command.env(name, value);
        }
    }
    command.env("LC_ALL", "C.UTF-8").env("TERM", "xterm");
    command.envs(variables.iter().copied());
    String::from_utf8_lossy_owned(run(&mut command).stdout)
}

#[test]
fn output_adapts_to_terminal_capabilities() {
    let dir = scratch();
    fs_err::write(dir.path().join("wrong.toml"), "[cluster]\nnam = \"a\"\n").unwrap();
    let shown =
        |variables: &[(&str, &str)]| on_a_terminal(dir.path(), variables, "show wrong.toml");
    let all = shown(&[]);
    assert!(all.contains('\u{1b}') && all.contains('╭'), "{all}");
    let plain = shown(&[("NO_COLOR", "1")]);
    assert!(!plain.contains('\u{1b}') && plain.contains('╭'), "{plain}");
    let dumb = shown(&[("TERM", "dumb")]);
    assert!(!dumb.contains('\u{1b}'), "{dumb}");
    let ascii = shown(&[("LC_ALL", "C"), ("TERM", "dumb")]);
    assert!(ascii.is_ascii(), "{ascii}");
    assert_says(&ascii, &["wrong.toml"]);

    let recipe = small_copy(dir.path(), "vm-1node");
    reference();
    let line = format!("build {} --out out", recipe.display());
    let dumb = on_a_terminal(dir.path(), &[("TERM", "dumb"), ("LC_ALL", "C")], &line);
    assert!(dumb.is_ascii() && !dumb.contains('\u{1b}'), "{dumb}");
    assert_says(&dumb, &["writing images", "0 steps done"]);
}

#[test]
fn empty_variables_count_as_unset() {
    let mut show = imgbuild();
    for name in [
        "IMGBUILD_STORE",
        "IMGBUILD_CACHE",
        "IMGBUILD_CACHE_KEY",
        "IMGBUILD_CACHE_SIGN",
        "IMGBUILD_IDENTITY",
        "IMGBUILD_ETCD_MIRROR",
        "SOURCE_DATE_EPOCH",
        "TMPDIR",
        "XDG_CACHE_HOME",
    ] {
        show.env(name, "");
    }
    let output = run(show
        .args(["show", "vm-1node"])
        .env("HOME", scratch().path()));
    assert!(
        output.status.success() && output.stderr.is_empty(),
        "{output:?}"
    );
}

#[test]
fn failed_steps_are_not_reported_as_finished() {
    reference();
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-1node");
    let store = dir.path().join("store");
    store_with_etcd(&store);
    // No packages are available from this mirror.
    let mut build = isolated_build(&recipe, &dir.path().join("out"), &store, Some("/nowhere"));
    let output = run(build.arg("--json"));
    assert_eq!(output.status.code(), Some(5));
    let printed = String::from_utf8_lossy(&output.stderr);
    let events: Vec<Value> = printed
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap()["data"].clone())
        .collect();
    let of = |kind: &str| -> Vec<&Value> {
        events
            .iter()
            .filter(|event| event["event"] == kind)
            .map(|event| &event["id"])
            .collect()
    };
    let is_fetch = |event: &&Value| {
        let what = event["what"].as_str().unwrap_or_default();
        event["event"] == "started" && what.starts_with("fetching ")
    };
    let begun: Vec<&Value> = events
        .iter()
        .filter(is_fetch)
        .map(|event| &event["id"])
        .collect();
    assert!(!begun.is_empty(), "{printed}");
    let finished = of("finished");
    assert!(!begun.iter().any(|id| finished.contains(id)), "{printed}");
}
