//! `make dist` with `cross`, the program for aarch64 that it builds, and the container of that program.

use crate::support::fixtures::inputs::{
    cloned_store, replace_in, scratch_beside_store, small_copy, sums,
};
use crate::support::vm::boot_slots;
use crate::support::{build, imgbuild, must, must_within, repository, scratch, shared_scratch};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

const VERSION: &str = env!("CARGO_PKG_VERSION");

fn script(name: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.current_dir(repository());
    shell.arg(format!("tests/long/hosts/{name}"));
    shell
}

/// Returns the directory with the program and its archive.
fn dist() -> &'static Path {
    static DIST: OnceLock<PathBuf> = OnceLock::new();
    DIST.get_or_init(|| {
        let _slot = boot_slots::heavy();
        let dir = shared_scratch();
        let mut dist = script("cross.sh");
        dist.arg(Path::new(env!("CARGO_TARGET_TMPDIR")).join("cross"));
        dist.env("NATIVE", imgbuild().get_program())
            .env("DIST_DIR", &dir);
        must_within(&mut dist, Duration::from_hours(2));
        dir
    })
}

#[test]
fn container_builds_on_arm64() {
    let mut container = script("cross-container.sh");
    let work = scratch();
    container.arg(dist()).arg(work.path());
    let _slot = boot_slots::machine();
    let printed = must_within(&mut container, Duration::from_hours(1));
    let expected = format!("aarch64\nimgbuild {VERSION}");
    assert!(printed.starts_with(&expected), "{printed}");
}

#[test]
fn program_for_aarch64_builds_the_same_images() {
    let program = dist().join(format!("imgbuild-{VERSION}-aarch64"));
    let _slot = boot_slots::heavy();
    let dir = scratch_beside_store();
    let recipe = small_copy(dir.path(), "debian-3node");
    replace_in(&recipe, "[image]\n", "[image]\nzstd_level = 1\n");
    let expected = build(recipe.to_str().unwrap(), &dir.path().join("x86_64"));
    // With only the downloads, it has to take every step itself.
    let store = dir.path().join("store");
    cloned_store(&store, |_| false);
    fs_err::remove_dir_all(store.join("results")).unwrap();
    let mut qemu = Command::new("qemu-aarch64");
    qemu.current_dir(&dir).env_remove("SOURCE_DATE_EPOCH");
    qemu.arg(program);
    must(
        qemu.args(["build", "--offline", "--store", "store", "--out", "aarch64"])
            .arg(&recipe),
    );
    assert_eq!(sums(&dir.path().join("aarch64")), sums(&expected));
}
