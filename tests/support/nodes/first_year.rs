//! Runs the commands in `docs/how-to.md` against booted clusters.

use crate::support::program::json_output::message;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must, repository};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;

pub const PAGE: &str = "docs/how-to.md";
/// The cluster name used in the guide.
const NAME: &str = "vm-3node";

/// A cluster on which to run the guide's commands.
pub struct Year {
    recipe: PathBuf,
    out: PathBuf,
}

/// Returns the commands of the blocks without a tag, in order.
pub fn commands() -> Vec<String> {
    let text = fs_err::read_to_string(repository().join(PAGE)).unwrap();
    text.split("```sh\n")
        .skip(1)
        .map(|block| block.split("```").next().unwrap())
        .flat_map(str::lines)
        .map(str::to_owned)
        .collect()
}

impl Year {
    /// Refers to the cluster that `recipe` has built into `out`.
    pub fn new(recipe: &Path, out: &Path) -> Self {
        Self {
            recipe: recipe.to_owned(),
            out: out.to_owned(),
        }
    }

    /// Turns a line of the guide into a command for this cluster, run in the recipe's directory.
    #[track_caller]
    pub fn command(&self, line: &str) -> Command {
        assert!(
            commands().iter().any(|known| known == line),
            "{PAGE} lacks {line}"
        );
        let mut words = line.split(' ').skip(1);
        let mut command = imgbuild();
        command.current_dir(self.recipe.parent().unwrap());
        command.arg(words.next().unwrap());
        assert_eq!(words.next(), Some(NAME));
        command.arg(&self.recipe).args(words);
        command.arg("--out").arg(&self.out);
        command
    }
}

/// Runs a command and returns its JSON report for the only node.
#[track_caller]
pub fn done(command: &mut Command) -> Value {
    message(&must(command.arg("--json")))["data"]["nodes"][0].clone()
}

/// Returns etcd's start time from its metrics.
pub fn etcd_started(cluster: &Cluster, node: &str) -> String {
    let metrics = cluster.read_page(node, "/metrics");
    metrics
        .lines()
        .find(|line| line.starts_with("process_start_time_seconds "))
        .unwrap()
        .to_owned()
}
