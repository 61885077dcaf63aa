//! Private inputs stay out of everything that is public, and away from the users of a node.

mod markers;
mod refusals;
pub(crate) mod search;
mod warnings;

use crate::support::fixtures::inputs::without_etcd;
use crate::support::{imgbuild, must, scratch};
use std::path::PathBuf;
use std::process::Command;

/// A recipe without etcd, whose additional sections need no new lock.
struct Plain {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    text: String,
}

impl Plain {
    fn new() -> Self {
        let dir = scratch();
        let recipe = without_etcd(dir.path());
        let text = fs_err::read_to_string(&recipe).unwrap();
        Self { dir, recipe, text }
    }

    fn write(&self, sections: &str) {
        fs_err::write(&self.recipe, format!("{}\n{sections}", self.text)).unwrap();
    }

    #[track_caller]
    fn sh(&self, script: &str) {
        let mut sh = Command::new("sh");
        must(sh.args(["-euc", script]).current_dir(&self.dir));
    }

    /// Returns the command `line`, with the recipe as its last argument.
    fn imgbuild(&self, line: &str) -> Command {
        let mut command = imgbuild();
        command.current_dir(&self.dir).args(line.split_whitespace());
        command.arg("./backup-4node.toml");
        command
    }
}
