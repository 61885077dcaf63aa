//! Checks that all checksum code paths produce the same, correct result.

use crate::support::fixtures::inputs::{small_copy, sums};
use crate::support::{imgbuild, must, scratch};
use std::process::Command;

#[test]
fn checksums_do_not_depend_on_sha_instructions_or_on_the_last_build() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-3node");
    let build = |out: &str, instructions: &str| {
        let out = dir.path().join(out);
        // With fewer threads than images, several images are hashed together.
        must(
            imgbuild()
                .env("IMGBUILD_SHA_INSTRUCTIONS", instructions)
                .args(["build", "--jobs", "2"])
                .arg(&recipe)
                .arg("--out")
                .arg(&out),
        );
        out
    };
    let before = fs_err::read(build("reused", "off").join("SHA256SUMS")).unwrap();
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, text.replace("10.40.0.12", "10.40.0.99")).unwrap();
    let (reused, fresh) = (build("reused", "off"), build("fresh", "on"));

    let read = |out: &std::path::Path, name: &str| fs_err::read_to_string(out.join(name)).unwrap();
    assert_ne!(sums(&reused).as_bytes(), before);
    for name in ["SHA256SUMS", "etcd-0.img.bmap", "etcd-2.img.bmap"] {
        assert_eq!(read(&reused, name), read(&fresh, name));
    }
    must(
        Command::new("bmaptool")
            .arg("copy")
            .arg(reused.join("etcd-2.img"))
            .arg(dir.path().join("copy")),
    );
}
