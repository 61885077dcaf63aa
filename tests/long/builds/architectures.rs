//! Builds with etcd for every architecture, which would take too long in the gate.

use crate::support::{any_image, build, extract_layer, must, scratch};
use std::os::unix::fs::MetadataExt;
use std::process::Command;

#[test]
fn binaries_match_the_image_architecture() {
    for (recipe, words) in [
        ("pi-2node", ["ELF 32-bit", "ARM, EABI5"]),
        ("pi-3node", ["ELF 64-bit", "ARM aarch64"]),
        ("vm-3node", ["ELF 64-bit", "x86-64"]),
        ("vm-1node-arm64", ["ELF 64-bit", "ARM aarch64"]),
    ] {
        let dir = scratch();
        let out = build(recipe, &dir.path().join("out"));
        let layer = extract_layer(&out, "10-etcd", dir.path());
        let unpacked = dir.path().join("etcd");
        must(
            Command::new("unsquashfs")
                .args(["-quiet", "-no-progress", "-dest"])
                .arg(&unpacked)
                .arg(&layer),
        );
        for binary in ["etcd", "etcdctl", "etcdutl"] {
            let path = unpacked.join("usr/local/bin").join(binary);
            let kind = must(Command::new("file").arg("--brief").arg(path));
            assert!(
                words.iter().all(|word| kind.contains(word)),
                "{recipe}: {kind}"
            );
            assert!(kind.contains("statically linked"), "{recipe}: {kind}");
        }
    }
}

#[test]
fn card_of_a_64_bit_pi_holds_at_most_150_mb() {
    let dir = scratch();
    let image = any_image(&build("pi-3node", &dir.path().join("out")));
    let used = fs_err::metadata(image).unwrap().blocks() * 512;
    assert!(used <= 150_000_000, "the image holds {used} bytes");
}
