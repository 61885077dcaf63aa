//! Checks that a deploy installs the device trees that match its kernel.

use crate::support::fixtures::inputs::files_below;
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{extract_boot, imgbuild, must, repository, scratch};
use std::collections::BTreeMap;
use std::path::Path;

/// Replaces the kernel in a lock file with the one from a lock in the repository.
fn copy_kernel(from: &str, lock: &Path) {
    let read =
        |path: &Path| -> toml::Table { fs_err::read_to_string(path).unwrap().parse().unwrap() };
    let is_kernel = |package: &toml::Value| {
        package["name"]
            .as_str()
            .unwrap()
            .starts_with("linux-image-")
    };
    let source = read(&repository().join(from));
    let mut table = read(lock);
    let packages = table["debian"]["package"].as_array_mut().unwrap();
    packages.retain(|package| !is_kernel(package));
    let kernel = source["debian"]["package"].as_array().unwrap().iter();
    packages.extend(kernel.filter(|package| is_kernel(package)).cloned());
    table["debian"]["snapshot"] = source["debian"]["snapshot"].clone();
    fs_err::write(lock, table.to_string()).unwrap();
}

/// Returns a card's `os_prefix` and the device trees that the firmware finds under it.
fn selected_trees(disk: &Path) -> (String, BTreeMap<String, Vec<u8>>) {
    let boot = scratch();
    extract_boot(disk, boot.path());
    let config = fs_err::read_to_string(boot.path().join("config.txt")).unwrap();
    let prefix = config
        .lines()
        .find_map(|line| line.strip_prefix("os_prefix="))
        .unwrap_or_default()
        .to_owned();
    let trees = files_below(boot.path())
        .into_iter()
        .filter_map(|file| {
            let name = file
                .strip_prefix(boot.path())
                .ok()?
                .to_str()?
                .strip_prefix(&prefix)?;
            (name.starts_with("bcm") && name.ends_with(".dtb"))
                .then(|| (name.to_owned(), fs_err::read(&file).unwrap()))
        })
        .collect();
    (prefix, trees)
}

#[test]
fn device_trees_are_deployed_and_rolled_back_with_their_kernel() {
    let _slot = boot_slots::machine();
    let dir = scratch();
    let recipe = recipe_without_etcd(dir.path(), "pi-2node", &[""]);
    let lock = recipe.with_extension("lock");
    // Released locks never change, so this kernel stays older than the built-in one.
    copy_kernel("tests/released/v0.2.0/recipes/pi-2node.lock", &lock);
    let out = dir.path().join("out");
    let on_cluster = |command: &str, options: &[&str]| {
        must(
            imgbuild()
                .arg(command)
                .arg(&recipe)
                .arg("--out")
                .arg(&out)
                .args(options),
        )
    };
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), &out, &[]);
    cluster.wait_clean(&["n0"], 600);
    let written = selected_trees(&cluster.disk("n0"));
    assert_eq!(written.0, "");

    copy_kernel("recipes/pi-2node.lock", &lock);
    on_cluster("deploy", &["--yes", "--allow-kernel-change"]);
    let (prefix, trees) = selected_trees(&cluster.disk("n0"));
    assert!(prefix.starts_with("store/"), "{prefix}");
    on_cluster("build", &[]);
    assert!(trees.len() >= 8 && trees == selected_trees(&out.join("n0.img")).1);
    let again = on_cluster("deploy", &["--dry-run", "--json"]);
    assert!(again.contains(r#""changes":[]"#), "{again}");

    on_cluster("deploy", &["--yes", "--rollback"]);
    assert!(selected_trees(&cluster.disk("n0")) == written);
    cluster.quit();
}
