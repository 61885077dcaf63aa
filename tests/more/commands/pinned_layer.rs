//! Notices when a change to the code changes a base layer. Unless a step's version rises with it, stores and caches
//! keep serving the old layer.

use crate::support::fixtures::inputs::{files_below, link, object, packages, write_secret};
use crate::support::{imgbuild, must, repository, scratch, shared_store};
use std::path::Path;

const PIN: &str = "builder/engine/src/steps/base_layer.pin";
/// Its lock never changes, and it has no etcd to compile.
const RECIPE: &str = "tests/released/v0.2.0/recipes/debian-3node.toml";

fn build_layers(dir: &Path, store: &Path) {
    let mut build = imgbuild();
    build.args(["build", RECIPE, "--format", "layers"]);
    build.arg("--secret").arg(dir.join("secret"));
    build.arg("--out").arg(dir.join("out"));
    must(build.arg("--store").arg(store));
}

/// Builds in a store without results, and returns the step's key and the layer's digest as lines of the pin.
fn rebuild_base_layer() -> [String; 2] {
    let dir = scratch();
    write_secret(&dir.path().join("secret"));
    let store = dir.path().join("store");
    let packages = packages(&repository().join(RECIPE).with_extension("lock"));
    let find_shared = |sha256: &str| object(&shared_store(), sha256);
    if !packages.iter().all(|it| find_shared(&it.sha256).exists()) {
        build_layers(dir.path(), &shared_store());
    }
    for package in packages {
        link(
            &find_shared(&package.sha256),
            &object(&store, &package.sha256),
        );
    }
    fs_err::copy(shared_store().join("VERSION"), store.join("VERSION")).unwrap();
    build_layers(dir.path(), &store);

    let [file] = &files_below(&store.join("results/base-layer"))[..] else {
        panic!("expected one base layer");
    };
    let result: serde_json::Value = serde_json::from_slice(&fs_err::read(file).unwrap()).unwrap();
    let digest = result["outputs"]["layer"]["digest"].as_str().unwrap();
    let key = file.file_name().unwrap().display();
    [format!("key {key}"), format!("layer {digest}")]
}

#[test]
fn base_layer_matches_its_pin() {
    let [key, layer] = rebuild_base_layer();
    let pin = fs_err::read_to_string(repository().join(PIN)).unwrap();
    let is_pinned = |line: &str| pin.lines().any(|pinned| pinned == line);
    // A new key alone is harmless: most files in overlays/ are in the key, but not in this layer.
    if is_pinned(&layer) {
        return;
    }
    let raise = "raise `version` in builder/engine/src/steps, and in the test in its mod.rs:
  unpack.rs      if packages are unpacked differently
  compose.rs     if the interpreter (builder/scripts) or builder/system makes different files
  base_layer.rs  if the same files are written differently";
    assert!(
        !is_pinned(&key),
        "the base layer has changed but its key has not, so stores and caches would serve the old one.
If the change is intended, {raise}
Then run this test again, for the new lines of {PIN}."
    );
    panic!(
        "the base layer and its key have changed.
If a change to Rust code is among the causes and no version has risen for it, first {raise}
Otherwise, replace the last two lines of {PIN} with:

{key}
{layer}
"
    );
}
