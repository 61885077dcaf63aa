//! Third-party programs judge the installer ISO.

use crate::support::fixtures::inputs::{assert_says, own_recipe, recipe_copy, replace_in};
use crate::support::{extract_boot, imgbuild, must, must_fail, run, scratch, tool};
use std::os::unix::fs::MetadataExt as _;
use std::process::Command;

#[test]
fn is_reproducible_and_valid_as_cd_and_as_disk() {
    let dir = scratch();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let recipe = own_recipe(dir.path(), "hybrid");
    let build = |out: &str| {
        let mut build = imgbuild();
        build.arg("build").arg(&recipe);
        let messages = must_fail(build.args(["--format", "iso", "--out", &path(out)]), 0);
        // The recipe has the cloud kernel.
        let asks = !fs_err::read_to_string(&recipe)
            .unwrap()
            .contains("install_disk");
        assert_eq!(messages.contains("no driver for USB keyboards"), asks);
        path(&format!("{out}/etcd-0.iso"))
    };
    let (iso, second) = (build("one"), build("two"));
    tool("cmp", &[&iso, &second]);
    assert_eq!(fs_err::metadata(&iso).unwrap().mode() & 0o077, 0);

    let mut xorriso = Command::new("xorriso");
    xorriso.args([
        "-return_with",
        "WARNING",
        "32",
        "-osirrox",
        "on",
        "-indev",
        &iso,
    ]);
    xorriso.args(["-report_el_torito", "plain", "-extract", "/", &path("cd")]);
    let report = must(&mut xorriso);
    assert_says(&report, &["BIOS", "UEFI", "boot-info-table"]);
    assert_says(&tool("sgdisk", &["--verify", &iso]), &["No problems found"]);
    tool("fsck.fat", &["-n", &path("cd/UEFI.IMG")]);
    extract_boot(iso.as_ref(), path("fat").as_ref());
    tool("cmp", &[&path("cd/VMLINUZ"), &path("fat/vmlinuz")]);
    tool("cmp", &[&path("cd/INITRD.IMG"), &path("fat/initrd.img")]);
    let size = |file: &str| fs_err::metadata(file).unwrap().len();
    assert!(
        size(&iso) < 2 * size(&path("fat/initrd.img")),
        "the image is stored twice"
    );

    replace_in(
        &recipe,
        "name = \"etcd-0\"",
        "name = \"etcd-0\"\ninstall_disk = \"S1\"",
    );
    let compared = run(Command::new("cmp").args([&iso, &build("two")]));
    assert_eq!(compared.status.code(), Some(1), "the old ISO was kept");
}

#[test]
fn is_refused_with_own_secure_boot_keys() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "secure-3node");
    let error = must_fail(
        imgbuild()
            .arg("build")
            .arg(recipe)
            .args(["--format", "iso"]),
        3,
    );
    assert_says(&error, &["does not support", "USER@HOST"]);
}
