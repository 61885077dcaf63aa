//! Programs from conda-forge that Debian has not, or only an older one of.

use crate::support::must;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A program of a package, `NAME=VERSION`; installed once for all runs.
pub fn program(package: &str, name: &str) -> PathBuf {
    let packages = Path::new(env!("CARGO_TARGET_TMPDIR")).join("conda");
    // env(1) takes a path with an equals sign for a variable.
    let to = packages.join(package.replace('=', "-"));
    let program = to.join("bin").join(name);
    fs_err::create_dir_all(&packages).unwrap();
    // Tests run side by side, also those of other programs.
    let turn = fs_err::File::create(packages.join(format!("{package}.turn"))).unwrap();
    turn.file().lock().unwrap();
    if !program.exists() {
        let create = ["create", "--yes", "--quiet", "--channel", "conda-forge"];
        let mut conda = Command::new("micromamba");
        must(conda.args(create).arg("--prefix").arg(&to).arg(package));
    }
    program
}
