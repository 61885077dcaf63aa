//! Builds for Raspberry Pis.

use crate::hints::one;
use crate::support::fixtures::inputs::{assert_says, small_copy};
use crate::support::{imgbuild, must, must_fail, scratch};
use std::process::Command;

#[test]
fn build_prints_the_flash_command() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "pi-2node");
    let build = || {
        let mut build = imgbuild();
        build.current_dir(dir.path()).arg("build").arg(&recipe);
        build
    };
    let output = must(&mut build());
    let line = one(&output, " flash ");
    // Without root, the command is for sudo, and also names the store.
    let words = line.split(" --store ").next().unwrap();
    assert!(words.ends_with("controller-0"), "{line}");
    // Without a device, the command lists the available ones and asks for one.
    let mut paste = Command::new("sh");
    paste.current_dir(dir.path()).args(["-c", &line]);
    let error = must_fail(&mut paste, 10);
    assert_says(
        &error,
        &[
            "no device was given",
            "pass one of the writable devices above",
        ],
    );
}
