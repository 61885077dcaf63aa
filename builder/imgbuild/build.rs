//! Adds the commit to `--version`. Nothing else may use it: images must not depend on the checkout.

use std::path::Path;
use std::process::Command;

const WORKSPACE: &str = "../..";

fn main() {
    println!("cargo::rerun-if-env-changed=IMGBUILD_COMMIT");
    let version = env!("CARGO_PKG_VERSION");
    let commit = std::env::var("IMGBUILD_COMMIT").ok().or_else(head_commit);
    match commit.filter(|commit| !commit.is_empty()) {
        Some(commit) => println!("cargo::rustc-env=VERSION_WITH_COMMIT={version} ({commit:.8})"),
        None => println!("cargo::rustc-env=VERSION_WITH_COMMIT={version}"),
    }
}

fn head_commit() -> Option<String> {
    let workspace = Path::new(WORKSPACE);
    // An unpacked archive may be inside some other repository.
    if !workspace.join(".git").exists() {
        return None;
    }
    // Watch all branches, because the current one has no file of its own while it is packed.
    for name in ["HEAD", "refs/heads", "reftable"] {
        let path = workspace.join(rev_parse(&["--git-path", name])?);
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    rev_parse(&["HEAD"])
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    git.current_dir(WORKSPACE).arg("rev-parse").args(arguments);
    let output = git.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
