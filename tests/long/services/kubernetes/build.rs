//! Building copies of the recipe.

use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy};
use crate::support::vm::boot_slots;
use crate::support::{extract_layer, imgbuild, must, must_within, repository, scratch, tool};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const RECIPE: &str = "kubernetes-3node";
pub(crate) const NODES: [&str; 3] = ["kube-0", "kube-1", "kube-2"];
/// The limit for a build. Compiling the programs takes about 30 CPU minutes.
pub(super) const BUILD_TIMEOUT: Duration = Duration::from_hours(3);

pub(super) const WORKER: &str = "worker-0";

pub(super) const NO_FLAGS: &str = "flags = { apiserver = [], controller_manager = [], scheduler = [], kubelet = [], proxy = [], drain = [] }";

/// Copies the recipe with its files into `dir`, and makes the `changes`.
pub(super) fn recipe_with(dir: &Path, changes: &[(&str, &str)]) -> PathBuf {
    let recipe = recipe_copy(dir, RECIPE);
    let files = repository().join("recipes").join(RECIPE);
    must(
        Command::new("cp")
            .arg("-rT")
            .arg(files)
            .arg(dir.join(RECIPE)),
    );
    let mut text = fs_err::read_to_string(&recipe).unwrap();
    for (from, to) in changes {
        assert!(text.contains(from), "{from}");
        text = text.replacen(from, to, 1);
    }
    fs_err::write(&recipe, text).unwrap();
    recipe
}

/// Enables the worker that the recipe has as a comment, and keeps only the first `control_planes`.
pub(super) fn add_worker(recipe: &Path, control_planes: usize) {
    let text = fs_err::read_to_string(recipe).unwrap();
    let (head, worker) = text.split_once("# A worker:").unwrap();
    let text = first_nodes(head, control_planes).to_owned() + &*worker.replace("# ", "");
    fs_err::write(recipe, text).unwrap();
}

/// Builds a recipe into `out`, next to it, and returns that directory.
pub(super) fn build(recipe: &Path, options: &[&str]) -> PathBuf {
    let out = recipe.with_file_name("out");
    let mut build = imgbuild();
    build.arg("build").arg(recipe).arg("--out").arg(&out);
    must_within(build.args(options), BUILD_TIMEOUT);
    out
}

/// Extracts the kubelet, kube-proxy or kubectl from the images in `out`.
pub(super) fn program(out: &Path, name: &str, dir: &Path) -> PathBuf {
    let (layer, to) = (extract_layer(out, "12-kubelet", dir), dir.join(name));
    let path = format!("usr/local/bin/{name}");
    must(
        Command::new("unsquashfs")
            .args(["-q", "-n", "-d"])
            .arg(&to)
            .arg(layer)
            .arg(&path),
    );
    to.join(path)
}

#[test]
fn builds_for_a_64_bit_raspberry_pi() {
    let _slot = boot_slots::heavy();
    let dir = scratch();
    let pi = [(
        "board = \"vm\"\narch = \"amd64\"",
        "board = \"raspberry-pi\"\narch = \"arm64\"",
    )];
    let recipe = recipe_with(dir.path(), &pi);
    must(imgbuild().arg("lock").arg(&recipe));
    let out = build(&recipe, &[]);
    let kubelet = program(&out, "kubelet", dir.path());
    let kind = tool("file", &["--brief", kubelet.to_str().unwrap()]);
    assert_says(&kind, &["ARM aarch64", "statically linked"]);
}

/// `--check` builds everything a second time, Kubernetes included, and compares the images.
#[test]
fn two_builds_are_identical() {
    let _slot = boot_slots::heavy();
    let dir = scratch();
    build(&recipe_with(dir.path(), &[]), &["--check"]);
}
