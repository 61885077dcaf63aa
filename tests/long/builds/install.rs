//! Runs the README's `cargo install` command against this repository's latest commit.

use crate::support::fixtures::inputs::{assert_says, reference, small_copy, sums};
use crate::support::vm::boot_slots;
use crate::support::{must, repository, scratch, shared_store};
use std::path::Path;
use std::process::Command;

#[test]
fn cargo_install_produces_an_optimised_binary() {
    let _slot = boot_slots::heavy();
    let readme = fs_err::read_to_string(repository().join("README.md")).unwrap();
    let line = readme
        .lines()
        .find(|line| line.starts_with("cargo install "));
    let url = format!("file://{}", repository().display());
    let args = line.unwrap().split(' ').skip(1);
    // Reused between runs, because compiling takes many minutes.
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join("install");
    // From PATH, so that rustup picks one toolchain. Otherwise a dependency's rust-toolchain.toml applies.
    let output = Command::new("cargo")
        .args(args.map(|arg| if arg == "URL" { url.as_str() } else { arg }))
        .arg("--force")
        .env("CARGO_INSTALL_ROOT", &root)
        .env("CARGO_TARGET_DIR", root.join("target"))
        .env("CARGO_TERM_COLOR", "never")
        .output()
        .unwrap();
    let log = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{log}");
    assert_says(&log, &["`release` profile [optimized]"]);

    let program = root.join("bin/imgbuild");
    assert_says(
        &must(Command::new(&program).arg("--version")),
        &[env!("CARGO_PKG_VERSION")],
    );
    assert_says(&must(Command::new("file").arg(&program)), &[", stripped"]);
    let dir = scratch();
    let out = dir.path().join("out");
    let mut build = Command::new(&program);
    build.env_remove("SOURCE_DATE_EPOCH");
    build.arg("build").arg(small_copy(dir.path(), "vm-1node"));
    must(
        build
            .arg("--store")
            .arg(shared_store())
            .arg("--out")
            .arg(&out),
    );
    assert_eq!(sums(&out), reference());
}
