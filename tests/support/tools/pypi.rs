//! Programs that their authors publish on PyPI.

use crate::support::must;
use std::path::Path;
use std::process::Command;

/// Returns a command for a program from a package (`NAME==VERSION`), which is installed once for
/// all runs.
pub fn script(package: &str, name: &str) -> Command {
    let to = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join("pypi")
        .join(package);
    let program = to.join("bin").join(name);
    if !program.exists() {
        let mut python = Command::new("/usr/bin/python3");
        python.args(["-m", "pip", "install", "--quiet", "--target"]);
        must(python.arg(&to).arg(package));
    }
    let mut command = Command::new(program);
    command.env("PYTHONPATH", to);
    command
}
