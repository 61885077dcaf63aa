//! Programs from conda-forge that Debian doesn't package, or only in an older version.

use crate::support::must;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the path of a program from a package (`NAME=VERSION`), which is installed once for all
/// runs.
pub fn program(package: &str, name: &str) -> PathBuf {
    let packages = Path::new(env!("CARGO_TARGET_TMPDIR")).join("conda");
    // env(1) would treat a path with an equals sign as a variable assignment.
    let to = packages.join(package.replace('=', "-"));
    let program = to.join("bin").join(name);
    fs_err::create_dir_all(&packages).unwrap();
    // Lock against concurrent tests, including those in other test binaries.
    let turn = fs_err::File::create(packages.join(format!("{package}.turn"))).unwrap();
    turn.file().lock().unwrap();
    if !program.exists() {
        let create = ["create", "--yes", "--quiet", "--channel", "conda-forge"];
        let mut conda = Command::new("micromamba");
        must(conda.args(create).arg("--prefix").arg(&to).arg(package));
    }
    program
}
