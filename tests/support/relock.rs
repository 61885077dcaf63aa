//! Recipes that are locked again for another etcd, without the network.

use super::archive::Archive;
use super::upstream::{add_release, release_site};
use super::{imgbuild, must};
use std::path::{Path, PathBuf};
use std::process::Command;

/// A release before the one that recipes have.
pub const OLDER: &str = "3.6.15";

/// What `imgbuild lock` works with, of the tests' own: an archive with the packages of a lock, and two
/// releases of etcd.
pub struct Inputs {
    archive: Archive,
    pub releases: PathBuf,
}

impl Inputs {
    pub fn new(dir: &Path, recipe: &Path) -> Self {
        // The shared store has all of it from then on.
        let mut build = imgbuild();
        build
            .arg("build")
            .arg(recipe)
            .args(["--quiet", "--format", "layers"]);
        must(build.arg("--out").arg(dir.join("built")));
        let releases = release_site(dir);
        add_release(dir, OLDER);
        let lock = recipe.with_extension("lock");
        Self {
            archive: Archive::of_lock(&dir.join("archive"), &lock, "amd64"),
            releases,
        }
    }

    pub fn add_to<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.arg("--keyring").arg(self.archive.keyring());
        command.args(["--mirror", &self.archive.mirror()]);
        command.arg("--etcd-mirror").arg(&self.releases)
    }
}
