//! Runs the architecture checks on this workspace.
#![allow(
    clippy::unwrap_used,
    reason = "a test ends where something is not as it must be"
)]

use imgbuild_architecture::circles::{UseGraph, find_cycles};
use imgbuild_architecture::modules::SourceError;
use imgbuild_architecture::{layers, modules};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

fn workspace() -> PathBuf {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    own.ancestors().nth(2).unwrap().to_owned()
}

#[test]
fn crates_have_no_dependency_cycles_between_files() {
    assert_no_cycles(modules::file_uses);
}

#[test]
fn crates_have_no_dependency_cycles_between_top_level_modules() {
    assert_no_cycles(modules::top_level_uses);
}

fn assert_no_cycles(graph: fn(&Path, &str) -> Result<UseGraph, SourceError>) {
    let mut found = Vec::new();
    for entry in fs_err::read_dir(workspace().join("builder")).unwrap() {
        let crate_dir = entry.unwrap().path();
        let sources = crate_dir.join("src");
        for root in ["lib.rs", "main.rs"] {
            if !sources.join(root).exists() {
                continue;
            }
            for circle in find_cycles(&graph(&sources, root).unwrap()) {
                let first = circle[0].clone();
                let shown: Vec<String> = circle.into_iter().chain([first]).collect();
                found.push(format!("{}: {}", sources.display(), shown.join(" -> ")));
            }
        }
    }
    found.sort();
    assert!(found.is_empty(), "\n{}", found.join("\n"));
}

#[test]
fn plan_depends_on_steps_but_not_vice_versa() {
    let uses = modules::file_uses(&workspace().join("builder/engine/src"), "lib.rs").unwrap();
    let edges = |from: &str, to: &str| -> Vec<(&String, &String)> {
        uses.iter()
            .flat_map(|(file, used)| used.iter().map(move |other| (file, other)))
            .filter(|(file, other)| file.starts_with(from) && other.starts_with(to))
            .collect()
    };
    assert_ne!(edges("plan/", "steps/"), []);
    for (from, to) in [
        ("steps/", "plan/"),
        ("graph/", "plan/"),
        ("graph/", "steps/"),
        ("plan/", "realise/"),
        ("lock/", "locking/"),
    ] {
        assert_eq!(edges(from, to), []);
    }
}

#[test]
fn crates_depend_only_on_lower_layers() {
    let wrong = layers::find_violations(&workspace(), &["architecture"]).unwrap();
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

/// Lists all files under `dir`, recursively.
fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs_err::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push(path);
        }
    }
    found
}

/// Returns all Rust files under `dir`.
fn sources(dir: &Path) -> Vec<PathBuf> {
    let mut found = files(dir);
    found.retain(|path| path.extension().is_some_and(|extension| extension == "rs"));
    found
}

/// Clippy forbids the other ways to create one, but it cannot allow a function only in tests.
#[test]
fn only_tests_create_temporary_directories_that_others_can_read() {
    let mut found = Vec::new();
    for entry in fs_err::read_dir(workspace().join("builder")).unwrap() {
        for file in sources(&entry.unwrap().path().join("src")) {
            let text = fs_err::read_to_string(&file).unwrap();
            // Only tests may unwrap.
            let mut lines = text.lines().filter(|line| !line.starts_with("//"));
            let creates = lines.any(|line| line.contains("tempdir") && !line.contains(".unwrap()"));
            if creates && !file.ends_with("output/temporary.rs") {
                found.push(file);
            }
        }
    }
    assert!(found.is_empty(), "use `private_temp_dir` in {found:#?}");
}

/// Clippy's `disallowed-methods` would also apply to the tests.
#[test]
fn files_that_users_name_are_read_with_a_limit() {
    // These read what imgbuild has just written, which may be large.
    let exempt = [
        "checks/compare.rs",
        "output/atomic.rs",
        "run/actions.rs",
        "verify/files.rs",
    ];
    let mut found = Vec::new();
    for name in [
        "engine", "fetch", "imgbuild", "operate", "publish", "recipe",
    ] {
        for file in sources(&workspace().join("builder").join(name).join("src")) {
            let text = fs_err::read_to_string(&file).unwrap();
            let code = text.split("mod tests {").next().unwrap();
            // Only tests may unwrap.
            let mut statements = code.split(';').filter(|it| !it.contains(".unwrap()"));
            let calls = ["fs_err::read(", "fs_err::read)", "fs_err::read_to_string"];
            let reads = statements.any(|it| calls.iter().any(|call| it.contains(call)));
            if reads && !exempt.iter().any(|end| file.ends_with(end)) {
                found.push(file);
            }
        }
    }
    assert!(found.is_empty(), "use `imgbuild_base::input` in {found:#?}");
}

fn is_shell(text: &str) -> bool {
    text.starts_with("#!") || text.starts_with("# shellcheck shell=")
}

/// The limit comes from docs/contributing/style.md.
#[test]
fn node_scripts_have_at_most_300_lines() {
    let mut problems = Vec::new();
    for file in files(&workspace().join("overlays")) {
        let bytes = fs_err::read(&file).unwrap();
        let text = String::from_utf8_lossy(&bytes);
        if !is_shell(&text) {
            continue;
        }
        let lines = text.lines().count();
        if lines > 300 {
            problems.push(format!("{}: {lines} lines", file.display()));
        }
    }
    problems.sort();
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

/// Returns a line for each crate that cargo would compile, with its features.
fn list_crates_with_features(selection: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(workspace());
    cargo.args(["tree", "--locked", "--prefix=none", "--format={p} {f}"]);
    let output = cargo.args(selection).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let lines = str::from_utf8(&output.stdout).unwrap().lines();
    lines.map(|line| line.replace(" (*)", "")).collect()
}

/// Otherwise `make test` would compile crates again after `make images`, and test other code than is released.
#[test]
fn tests_enable_no_features_that_the_program_lacks() {
    let program = list_crates_with_features(&["--package=imgbuild", "--edges=no-dev"]);
    let tests = list_crates_with_features(&["--workspace"]);
    let different: Vec<&String> = program.difference(&tests).collect();
    assert!(
        different.is_empty(),
        "the tests have more features of these crates: {different:#?}
`cargo tree --workspace --edges features --invert CRATE` shows them. Enable them in builder/imgbuild/Cargo.toml."
    );
    assert!(program.len() > 100, "{program:?}");
}

/// Asks cargo for its plan, because compiling the release profile takes half an hour.
#[test]
fn released_program_is_stripped() {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(workspace()).env("RUSTC_BOOTSTRAP", "1");
    cargo.args(["build", "--release", "--locked", "--bin=imgbuild"]);
    cargo.args(["-Zunstable-options", "--unit-graph"]);
    let output = cargo.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let mut units = str::from_utf8(&output.stdout).unwrap().split("\"pkg_id\"");
    let program = units.find(|unit| unit.contains(r#""kind":["bin"]"#));
    let program = program.unwrap();
    assert!(program.contains(r#""Named":"symbols""#), "{program}");
}
