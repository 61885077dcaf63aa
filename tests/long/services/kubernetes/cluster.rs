//! The recipe's nodes as containers, with all controllers and default timeouts.

use super::build::{NO_FLAGS, NODES, WORKER, add_worker, build, program, recipe_with};
use crate::support::fixtures::inputs::replace_in;
use crate::support::nodes::containers::{Containers, Size, eventually, output};
use crate::support::{must, scratch};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The nodes cannot change the kernel's settings, and see the host's swap and disk.
const CONTAINER_FLAGS: &str = r#"
flags.apiserver = []
flags.controller_manager = []
flags.scheduler = []
flags.kubelet = [
  "--feature-gates=KubeletInUserNamespace=true", "--cgroups-per-qos=false", "--enforce-node-allocatable=",
  "--fail-swap-on=false", "--eviction-hard=nodefs.available<1Mi", "--image-gc-high-threshold=100",
]
flags.proxy = ["--conntrack-max-per-core=0"]
flags.drain = []
"#;

pub(crate) struct Cluster {
    pub(crate) nodes: Containers,
    pub(crate) recipe: PathBuf,
    pub(crate) kubectl: PathBuf,
    dir: tempfile::TempDir,
}

impl Cluster {
    /// Starts the three nodes, and waits until they pass their checks.
    pub(crate) fn start() -> Self {
        Self::start_with(|_| ())
    }

    /// Calls `prepare` with the recipe's path before it is built.
    pub(crate) fn start_with(prepare: impl FnOnce(&Path)) -> Self {
        Self::start_with_size(Size::Host, prepare)
    }

    pub(crate) fn start_with_size(size: Size, prepare: impl FnOnce(&Path)) -> Self {
        let dir = scratch();
        let recipe = container_recipe(dir.path());
        prepare(&recipe);
        let out = build(&recipe, &[]);
        let cluster = Self::boot(size, dir, recipe, &out, &NODES);
        cluster.wait_healthy(&NODES);
        cluster
    }

    /// Also starts a worker, which the other nodes' images do not know.
    pub(crate) fn start_with_new_worker() -> Self {
        let dir = scratch();
        let recipe = container_recipe(dir.path());
        let before = dir.path().join("before");
        fs_err::rename(build(&recipe, &[]), &before).unwrap();
        add_worker(&recipe, NODES.len());
        let out = build(&recipe, &[]);
        for image in NODES.map(|node| format!("{node}.img")) {
            fs_err::rename(before.join(&image), out.join(&image)).unwrap();
        }
        let all = [&NODES[..], &[WORKER]].concat();
        let cluster = Self::boot(Size::Host, dir, recipe, &out, &all);
        cluster.wait_healthy(&all);
        cluster
    }

    fn boot(
        size: Size,
        dir: tempfile::TempDir,
        recipe: PathBuf,
        out: &Path,
        nodes: &[&str],
    ) -> Self {
        Self {
            kubectl: program(out, "kubectl", dir.path()),
            nodes: Containers::start_with_size(size, &recipe, out, "10.40.0.1/24", nodes),
            recipe,
            dir,
        }
    }

    fn wait_healthy(&self, nodes: &[&str]) {
        for node in nodes {
            let mut dns = self.nodes.shell(node, "curl -fsS 127.0.0.1:10253/ready");
            eventually("CoreDNS", || output(&mut dns));
        }
        self.nodes.wait_healthy();
        self.until("get serviceaccount default");
    }

    pub(crate) fn edit(&self, old: &str, new: &str) {
        replace_in(&self.recipe, old, new);
    }

    /// Returns kubectl with the administrator's kubeconfig, which uses `vars.api_address`.
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut kubectl = self.nodes.command(&self.kubectl);
        kubectl.env("KUBECONFIG", self.nodes.admin().join("kubeconfig"));
        kubectl.env("HOME", self.dir.path()).args(line.split(' '));
        kubectl
    }

    /// Repeats a kubectl command until it succeeds.
    #[track_caller]
    pub(crate) fn until(&self, line: &str) -> String {
        eventually(line, || output(&mut self.command(line)))
    }

    #[track_caller]
    pub(crate) fn apply(&self, manifest: &str) {
        let file = self.dir.path().join("manifest.yaml");
        fs_err::write(&file, manifest).unwrap();
        self.until(&format!("apply --filename {}", file.display()));
    }

    #[track_caller]
    pub(crate) fn imgbuild(&self, line: &str) {
        must(&mut self.nodes.imgbuild_in_real_time(line));
        eprintln!("done: imgbuild {line}");
    }

    pub(crate) fn boot_ids(&self) -> [String; 3] {
        NODES.map(|node| self.nodes.boot_id(node))
    }

    pub(crate) fn cordoned(&self) -> String {
        self.until("get nodes --field-selector=spec.unschedulable=true --output=name")
    }
}

fn container_recipe(dir: &Path) -> PathBuf {
    fs_err::write(dir.join("container.toml"), include_str!("container.toml")).unwrap();
    let changes = [
        ("include = [\n", "include = [\n  \"container.toml\",\n"),
        ("[image]\n", "[image]\nzstd_level = 1\n"),
        (NO_FLAGS, CONTAINER_FLAGS),
    ];
    recipe_with(dir, &changes)
}
