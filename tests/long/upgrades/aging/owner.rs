//! The owner's checkout, and the commands that run in it. None of them reaches a network other than
//! the node's.

use super::mirror::Mirror;
use super::node::Node;
use crate::support::fixtures::inputs::{cloned_store, first_nodes, recipe_copy, replace_in};
use crate::support::program::hurry;
use crate::support::{imgbuild, must, run};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Copies a built-in recipe with only its first node, which has the same disk as the others. Debian's
/// etcd replaces the compiled one, whose layer is 4% larger.
fn copy_recipe(dir: &Path, name: &str) -> PathBuf {
    let recipe = recipe_copy(dir, name);
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = first_nodes(&text, 1).replace("bin_dir = \"/usr/local/bin\"\n", "");
    fs_err::write(&recipe, text).unwrap();
    replace_in(&recipe, "\"build\"\nversion = \"3.6\"", "\"debian\"");
    recipe
}

/// Builds the layers of a recipe with htop from Debian's mirrors, which puts every real package that
/// the owner needs into the shared store. Returns the lock.
pub(super) fn build_with_htop(dir: &Path, name: &str) -> PathBuf {
    let recipe = copy_recipe(dir, name);
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, text.replace("essential = false\n", "")).unwrap();
    let keys = "[image]\npackages = ['htop']\nkernel_modules = 'needed'\n";
    replace_in(&recipe, "[image]\n", keys);
    must(imgbuild().arg("lock").arg(&recipe));
    let mut build = imgbuild();
    build.arg("build").arg(&recipe).args(["--format", "layers"]);
    must(build.arg("--out").arg(dir.join("out")));
    recipe.with_extension("lock")
}

pub(super) struct Owner {
    dir: PathBuf,
    pub(super) recipe: PathBuf,
    /// The recipe without any packages.
    text: String,
    mirror: PathBuf,
    keyring: PathBuf,
}

impl Owner {
    /// Creates a checkout without a lock, and with its own store.
    pub(super) fn new(dir: &Path, name: &str, mirror: &Mirror) -> Self {
        let recipe = copy_recipe(dir, name);
        fs_err::remove_file(recipe.with_extension("lock")).unwrap();
        cloned_store(&dir.join("store"), |_| false);
        Self {
            dir: dir.to_owned(),
            text: fs_err::read_to_string(&recipe).unwrap(),
            recipe,
            mirror: mirror.path().to_owned(),
            keyring: mirror.keyring(),
        }
    }

    pub(super) fn set_packages(&self, packages: &[&str]) {
        let keys = format!("[image]\npackages = {packages:?}\n");
        fs_err::write(&self.recipe, self.text.replace("[image]\n", &keys)).unwrap();
    }

    #[track_caller]
    pub(super) fn lock(&self, options: &str) {
        let mut lock = self.imgbuild(isolated_env(), &format!("lock {options}"));
        must(lock.arg("--keyring").arg(&self.keyring));
    }

    /// Otherwise the store would grow by gigabytes each year.
    pub(super) fn collect_garbage(&self) {
        let mut gc = imgbuild();
        gc.args(["store", "gc", "--max-size", "2G", "--store"]);
        must(gc.arg(self.dir.join("store")));
    }

    /// Returns one of the lock's times.
    pub(super) fn read_time(&self, key: &str) -> i64 {
        let text = fs_err::read_to_string(self.recipe.with_extension("lock")).unwrap();
        let lock: toml::Table = text.parse().unwrap();
        lock[key].as_integer().unwrap()
    }

    /// Returns the output directory.
    pub(super) fn build(&self) -> PathBuf {
        must(&mut self.imgbuild(isolated_env(), "build"));
        self.dir
            .join("images")
            .join(self.recipe.file_stem().unwrap())
    }

    /// Runs a command that must succeed without a warning, and returns all that it has printed.
    #[track_caller]
    pub(super) fn operate(&self, node: &Node, line: &str) -> String {
        let output = run(&mut self.imgbuild(node.machines.command("env"), line));
        let printed = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        assert!(output.status.success(), "{line}: {printed}");
        assert!(!printed.contains("warning"), "{line}: {printed}");
        printed
    }

    /// Completes a command that ends with env(1) to `imgbuild COMMAND RECIPE WORDS...`.
    fn imgbuild(&self, mut env: Command, line: &str) -> Command {
        let (verb, words) = line.split_once(' ').unwrap_or((line, ""));
        env.arg(hurry::preload());
        env.arg(imgbuild().get_program())
            .arg(verb)
            .arg(&self.recipe);
        env.args(words.split_whitespace()).current_dir(&self.dir);
        env.env("IMGBUILD_STORE", self.dir.join("store"))
            .env("IMGBUILD_MIRROR", &self.mirror)
            .env("IMGBUILD_SNAPSHOT_ARCHIVE", self.dir.join("no-snapshots"))
            .env_remove("SOURCE_DATE_EPOCH");
        env
    }
}

fn isolated_env() -> Command {
    let mut command = Command::new("unshare");
    command.args(["--net", "env"]);
    command
}
