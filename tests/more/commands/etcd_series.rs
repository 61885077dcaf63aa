//! A series in `etcd.version`, with a mirror of upstream's releases.

use crate::support::fixtures::etcd_archive::lock as lock_command;
use crate::support::fixtures::inputs::{assert_says, replace_in, small_copy};
use crate::support::servers::debian_archive::Archive;
use crate::support::{imgbuild, must, run, scratch};
use std::path::{Path, PathBuf};

const SERIES: &str = "version = \"3.6\"\n";

struct Site {
    archive: Archive,
    dir: tempfile::TempDir,
}

impl Site {
    /// Returns it with a recipe that has the release 3.6.18 in its lock.
    fn new() -> (Self, PathBuf) {
        let dir = scratch();
        let recipe = small_copy(&dir.path().join("production"), "vm-1node");
        let lock = recipe.with_extension("lock");
        replace_in(&recipe, "source = \"build\"", "source = \"release\"");
        replace_in(&lock, "source\" = \"build\"", "source\" = \"release\"");
        let archive = Archive::of_lock(&dir.path().join("archive"), &lock, "amd64");
        let site = Self { archive, dir };
        site.publish("3.6.18", "amd64");
        site.lock(&recipe, &["--renew"]);
        (site, recipe)
    }

    fn publish(&self, version: &str, arch: &str) {
        let release = self.dir.path().join(format!("releases/v{version}"));
        fs_err::create_dir_all(&release).unwrap();
        let sums = format!("{}  etcd-v{version}-linux-{arch}.tar.gz\n", "2".repeat(64));
        fs_err::write(release.join("SHA256SUMS"), sums).unwrap();
    }

    /// Returns the warnings.
    #[track_caller]
    fn lock(&self, recipe: &Path, options: &[&str]) -> String {
        let mut lock = lock_command(recipe, &self.archive, options);
        let output = run(lock
            .arg("--etcd-mirror")
            .arg(self.dir.path().join("releases")));
        let printed = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{printed}");
        printed
    }
}

/// Also asserts that the recipe matches its lock.
#[track_caller]
fn assert_pins(recipe: &Path, version: &str) {
    let lock = fs_err::read_to_string(recipe.with_extension("lock")).unwrap();
    assert_says(
        &lock,
        &[&format!("[etcd.release]\nversion = \"{version}\"")],
    );
    must(imgbuild().arg("check").arg(recipe));
}

#[test]
fn only_an_update_or_a_promotion_moves_a_series() {
    let (site, production) = Site::new();
    let staging = site.dir.path().join("staging.toml");
    for kind in ["toml", "lock"] {
        fs_err::copy(
            production.with_extension(kind),
            staging.with_extension(kind),
        )
        .unwrap();
    }
    site.publish("3.6.20", "amd64");
    site.publish("3.6.21", "arm64");
    site.publish("3.7.5", "amd64");
    for options in [&[][..], &["--renew"]] {
        site.lock(&staging, options);
        assert_pins(&staging, "3.6.18");
    }

    let printed = site.lock(&staging, &["--all"]);
    assert_says(&printed, &["passing over etcd 3.6.21", "is not listed"]);
    assert_pins(&staging, "3.6.20");

    site.publish("3.6.22", "amd64");
    site.lock(&production, &["--from", staging.to_str().unwrap()]);
    assert_pins(&production, "3.6.20");
    replace_in(&production, SERIES, "");
    assert_pins(&production, "3.6.20");
    site.lock(&production, &["--update", "etcd"]);
    assert_pins(&production, "3.6.22");
}

#[test]
fn exact_version_and_a_pin_without_a_list_stay() {
    let (site, recipe) = Site::new();
    site.publish("3.6.19", "amd64");
    replace_in(&recipe, SERIES, "version = '3.6.18'\n");
    assert_says(&site.lock(&recipe, &["--all"]), &["etcd 3.6.19 exists"]);
    assert_pins(&recipe, "3.6.18");

    replace_in(&recipe, "version = '3.6.18'\n", SERIES);
    fs_err::remove_dir_all(site.dir.path().join("releases")).unwrap();
    let printed = site.lock(&recipe, &["--all"]);
    assert_says(&printed, &["cannot look for a newer etcd than 3.6.18"]);
    assert_pins(&recipe, "3.6.18");
}

#[test]
fn new_series_takes_its_newest_release_and_stays_without_its_line() {
    let (site, recipe) = Site::new();
    site.publish("3.7.6", "amd64");
    replace_in(&recipe, SERIES, "version = '3.7'\n");
    site.lock(&recipe, &["--renew"]);
    assert_pins(&recipe, "3.7.6");
    replace_in(&recipe, "version = '3.7'\n", "");
    assert_pins(&recipe, "3.7.6");
}
