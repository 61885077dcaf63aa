//! `make test` starts with the store that `make images` has filled.

use crate::support::fixtures::inputs::{
    assert_says, scratch_beside_store, small_copy, store_with_etcd,
};
use crate::support::vm::secured_node::shell_in;
use crate::support::{build, repository};

/// Returns the command that creates the tests' store in the current directory, from the store `../user`.
fn make_store() -> String {
    let makefile = repository().join("Makefile");
    let makefile = makefile.display();
    format!("IMGBUILD_STORE=../user make --no-print-directory -f {makefile} target/tmp/store")
}

#[test]
fn tests_find_the_compiled_etcd_from_any_file_system() {
    let dir = scratch_beside_store();
    let recipe = small_copy(dir.path(), "vm-1node");
    build(recipe.to_str().unwrap(), &dir.path().join("out"));
    store_with_etcd(&dir.path().join("user"));

    for (checkout, mount) in [("same", ":"), ("other", "mount -t tmpfs none other")] {
        let script = format!(
            "mkdir {checkout}; unshare --mount sh -ec '{mount}; cd {checkout}; {}
            IMGBUILD_STORE=target/tmp/store imgbuild graph ../vm-1node.toml'",
            make_store()
        );
        let graph = shell_in(dir.path(), &script);
        assert_says(&graph, &["\"etcd:build-amd64\" [style=filled];"]);
    }
}

#[test]
fn tests_start_without_a_store_if_no_image_was_built() {
    let dir = scratch_beside_store();
    let script = format!(
        "mkdir checkout; cd checkout; {}; ls -A target/tmp",
        make_store()
    );
    assert_eq!(shell_in(dir.path(), &script), "");
}
