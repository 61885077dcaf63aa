//! Replaces members with older disks, and one of two members.

mod pair;
mod users;

use crate::support::fixtures::inputs::replace_in;
use crate::support::nodes::containers::{eventually, output};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::{imgbuild, must};
use std::path::Path;

fn describe_user(name: &str) -> String {
    format!("[[etcd.user]]\nname = '{name}'\n")
}

fn add_user(recipe: &Path, name: &str) {
    replace_in(recipe, "[network]", &(describe_user(name) + "[network]"));
}

fn use_debians_etcd(recipe: &Path) {
    let compiled = fs_err::read_to_string(recipe).unwrap();
    let (_, rest) = compiled.split_once("source = ").unwrap();
    let (source, _) = rest.split_once("\n\n").unwrap();
    replace_in(recipe, source, "'debian'");
    must(imgbuild().arg("lock").arg(recipe));
}

impl SmallMembers {
    #[track_caller]
    fn run(&self, line: &str) -> String {
        eprintln!("== imgbuild {line}");
        must(&mut self.nodes.imgbuild(line))
    }

    /// Repeats a script until it succeeds.
    #[track_caller]
    fn await_sh(&self, node: &str, script: &str) -> String {
        eventually(script, || output(&mut self.nodes.shell(node, script)))
    }

    /// Starts a node from the disk of the first build.
    fn insert_spare_disk(&self, node: &str) {
        self.nodes.replace_disk(node);
        self.nodes.power_on(node);
    }

    fn cycle_power(&self, node: &str) {
        self.nodes.power_off(node);
        self.nodes.power_on(node);
    }
}
