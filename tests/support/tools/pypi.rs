//! Programs that their authors publish on PyPI.

use crate::support::must;
use std::path::{Path, PathBuf};
use std::process::Command;

const PYTHON: &str = "/usr/bin/python3";

/// Returns a command for a program from a package (`NAME==VERSION`), which is installed once for
/// all runs.
pub fn script(package: &str, name: &str) -> Command {
    let to = install(&[package]);
    let mut command = Command::new(to.join("bin").join(name));
    command.env("PYTHONPATH", to);
    command
}

/// Returns a command for a Python that can import the packages, of which one has a program.
pub fn python(packages: &[&str]) -> Command {
    let mut command = Command::new(PYTHON);
    command.env("PYTHONPATH", install(packages));
    command
}

fn install(packages: &[&str]) -> PathBuf {
    let to = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join("pypi")
        .join(packages.join(","));
    if !to.join("bin").exists() {
        let mut python = Command::new(PYTHON);
        python.args([
            "-m",
            "pip",
            "install",
            "--quiet",
            "--no-compile",
            "--target",
        ]);
        must(python.arg(&to).args(packages));
    }
    to
}
