//! Checks that cards meet the requirements of real Raspberry Pis, as far as possible without the
//! hardware.

mod device_tree;
mod drivers;
mod firmware;
mod kernel;

use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::{extract_boot, imgbuild, must, scratch};
use std::path::PathBuf;
use std::process::Command;

/// Images built from a bundled recipe, with etcd removed.
struct Cards {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    /// The output of `build`.
    summary: String,
}

impl Cards {
    fn build(name: &str, nodes: &[&str]) -> Self {
        let dir = scratch();
        let recipe = recipe_without_etcd(dir.path(), name, nodes);
        let mut cards = Self {
            dir,
            recipe,
            summary: String::new(),
        };
        cards.summary = must(cards.imgbuild("build").args(["--out", "out"]));
        cards
    }

    fn imgbuild(&self, command: &str) -> Command {
        let mut imgbuild = imgbuild();
        imgbuild.current_dir(self.dir.path());
        imgbuild.arg(command).arg(&self.recipe);
        imgbuild
    }

    /// Extracts a node's boot partition.
    fn boot(&self, node: usize) -> PathBuf {
        let boot = self.dir.path().join(format!("boot-{node}"));
        extract_boot(&self.dir.path().join(format!("out/n{node}.img")), &boot);
        boot
    }
}
