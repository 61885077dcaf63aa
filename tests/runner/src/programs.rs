//! Test programs, as cargo compiles and starts them.

use crate::Result;
use serde::Deserialize;
use std::path::PathBuf;
use std::process::{Command, Stdio};

pub(crate) struct TestProgram {
    /// `CRATE/TARGET`, because many crates have a target with the same name.
    pub(crate) name: String,
    path: PathBuf,
    crate_dir: PathBuf,
}

/// The parts of cargo's message `compiler-artifact` that describe a program.
#[derive(Deserialize)]
struct Artifact {
    executable: PathBuf,
    manifest_path: PathBuf,
    profile: Profile,
    target: Target,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

#[derive(Deserialize)]
struct Target {
    name: String,
}

/// Compiles the test programs that these options of `cargo test` select.
pub(crate) fn compile_programs(targets: &[String]) -> Result<Vec<TestProgram>> {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["test", "--workspace", "--locked", "--no-run"]);
    cargo.arg("--message-format=json-render-diagnostics");
    let messages = read_output(cargo.args(targets))?;
    let artifacts = messages
        .lines()
        .filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    let tests = artifacts.filter(|artifact| artifact.profile.test);
    let programs = Vec::from_iter(tests.map(TestProgram::new));
    if programs.is_empty() {
        return Err(format!("cargo has no test program for {targets:?}").into());
    }
    Ok(programs)
}

/// Runs a command that must succeed, and returns its standard output.
pub(crate) fn read_output(command: &mut Command) -> Result<String> {
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.map_err(|error| format!("cannot start {command:?}: {error}"))?;
    if !output.status.success() {
        return Err(format!("{command:?} ended with {}", output.status).into());
    }
    Ok(String::from_utf8(output.stdout)?)
}

impl TestProgram {
    fn new(artifact: Artifact) -> Self {
        let mut crate_dir = artifact.manifest_path;
        crate_dir.pop();
        let crate_name = crate_dir.file_name().unwrap_or_default().display();
        Self {
            name: format!("{crate_name}/{}", artifact.target.name),
            path: artifact.executable,
            crate_dir,
        }
    }

    /// Returns the command that runs the tests. `wrapper` is a command that executes its remaining arguments.
    pub(crate) fn command(&self, wrapper: &[String]) -> Command {
        let mut command = Command::new("env");
        command.args(wrapper).arg(&self.path);
        command.current_dir(&self.crate_dir);
        command.env("CARGO_MANIFEST_DIR", &self.crate_dir);
        // libtest's option for each test's time is not stable yet. Our programs without libtest ignore it.
        command.args(["-Zunstable-options", "--report-time"]);
        command.env("RUSTC_BOOTSTRAP", "1");
        command
    }

    pub(crate) fn list_tests(&self) -> Result<Vec<String>> {
        let listed = read_output(self.command(&[]).args(["--list", "--format=terse"]))?;
        let names = listed
            .lines()
            .filter_map(|line| line.strip_suffix(": test"));
        Ok(names.map(str::to_owned).collect())
    }
}

/// libtest's line for a test that has ended.
pub(crate) struct TestLine<'a> {
    pub(crate) name: &'a str,
    pub(crate) has_passed: bool,
    pub(crate) seconds: f64,
}

impl<'a> TestLine<'a> {
    /// Parses a line such as `test a::b ... ok <0.1s>`.
    pub(crate) fn parse(line: &'a str) -> Option<Self> {
        let (name, rest) = line.strip_circumfix("test ", "s>")?.split_once(" ... ")?;
        let (result, seconds) = rest.split_once(" <")?;
        Some(Self {
            name,
            has_passed: result == "ok",
            seconds: seconds.parse().ok()?,
        })
    }
}
