//! Self-updating Raspberry Pis reject a release with a new kernel, so their lock file keeps the old
//! one.

use crate::support::fixtures::inputs::{
    assert_says, isolated_build, link, mirror, package, packages, scratch_beside_store,
};
use crate::support::{build, imgbuild, must, repository, run, scratch};
use std::path::Path;

const RELEASED_SNAPSHOT: &str = "20261216T021439Z";

const RECIPE: &str = r#"
[cluster]
name = "pis"

[image]
board = "raspberry-pi"
arch = "armhf"
essential = false

[etcd]
source = "debian"

[network]
subnet = "10.40.0.0/24"

[updates]
url = "http://10.40.0.1:8000"
key = "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3"

[[node]]
name = "pi-0"
address = "10.40.0.10"
"#;

fn boot_packages(lock: &Path) -> Vec<String> {
    let mut packages = packages(lock);
    packages
        .retain(|package| package.name.starts_with("linux-") || package.name == "busybox-static");
    packages.into_iter().map(|package| package.sha256).collect()
}

/// Checks that the build falls back to the earlier snapshot: mirrors delete a superseded kernel,
/// and later snapshots do not have it either.
fn builds_from_the_earlier_snapshot(recipe: &Path) {
    let dir = scratch_beside_store();
    let lock = recipe.with_extension("lock");
    // Locking does not fetch the etcd packages.
    build(recipe.to_str().unwrap(), &dir.path().join("first"));
    let mirror = mirror(&dir.path().join("mirror"), &lock);
    let path = package(&lock, "linux-image-armmp").path;
    let deleted = dir.path().join("mirror/debian-security").join(&path);
    let snapshot = dir.path().join("snapshot");
    link(
        &deleted,
        &snapshot
            .join("debian-security")
            .join(RELEASED_SNAPSHOT)
            .join(&path),
    );
    fs_err::remove_file(deleted).unwrap();
    let (out, store) = (dir.path().join("out"), dir.path().join("store"));
    let mut build = isolated_build(recipe, &out, &store, mirror.to_str());
    must(
        build
            .arg("--offline")
            .env("IMGBUILD_SNAPSHOT_ARCHIVE", snapshot),
    );
}

/// Debian has since replaced the kernel in the released lock file.
#[test]
fn lock_updates_the_kernel_of_self_updating_pis_only_on_request() {
    let dir = scratch();
    let (recipe, lock) = (dir.path().join("pis.toml"), dir.path().join("pis.lock"));
    fs_err::write(&recipe, RECIPE).unwrap();
    let released = repository().join("tests/released/2e30602/recipes/pi-2node.lock");
    fs_err::copy(&released, &lock).unwrap();
    let relock = |options: &[&str]| {
        let output = run(imgbuild().arg("lock").arg(&recipe).args(options));
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{printed}");
        printed
    };
    let kernel_snapshot = || {
        let lock: toml::Table = fs_err::read_to_string(&lock).unwrap().parse().unwrap();
        let earlier = lock["debian"].get("earlier-snapshots")?.as_table()?;
        let mut all = earlier.iter();
        let (time, _) = all.find(|(_, paths)| paths.to_string().contains("linux-image-armmp"))?;
        Some(time.clone())
    };

    assert_says(
        &relock(&["--all"]),
        &["kept the locked kernel", "--update linux-image-armmp"],
    );
    for options in [&["--all"][..], &[]] {
        relock(options);
        assert_eq!(boot_packages(&lock), boot_packages(&released));
        assert_eq!(kernel_snapshot(), Some(RELEASED_SNAPSHOT.into()));
    }
    builds_from_the_earlier_snapshot(&recipe);
    let printed = relock(&["--update", "linux-image-armmp"]);
    assert!(!printed.contains("kept the locked kernel"), "{printed}");
    assert_ne!(boot_packages(&lock), boot_packages(&released));
    assert_eq!(kernel_snapshot(), None);
}
