//! Members of `vm-3node` in containers, with the disk of the default image and 256 MB of memory.

use crate::support::fixtures::inputs::{first_nodes, keep_few_modules, recipe_copy};
use crate::support::nodes::containers::{Containers, eventually};
use crate::support::nodes::load::{KB, Load, MB};
use crate::support::{build, must, run, scratch};
use std::path::{Path, PathBuf};

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];
/// The memory that a machine with 256 MB has left for etcd's heap.
const MAX_MEMORY: usize = 130 * MB;

pub struct SmallMembers {
    pub nodes: Containers,
    pub recipe: PathBuf,
    _dir: tempfile::TempDir,
}

impl SmallMembers {
    #[track_caller]
    pub fn start(count: usize) -> Self {
        Self::start_with(count, |_| {})
    }

    /// Lets `edit` change the recipe first.
    #[track_caller]
    pub fn start_with(count: usize, edit: impl FnOnce(&Path)) -> Self {
        let dir = scratch();
        let recipe = recipe_copy(dir.path(), "vm-3node");
        let text = fs_err::read_to_string(&recipe).unwrap();
        fs_err::write(&recipe, first_nodes(&text, count)).unwrap();
        keep_few_modules(&recipe);
        edit(&recipe);
        let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
        let nodes = Containers::start_small(&recipe, &out, "10.40.0.1/24", &NODES[..count]);
        nodes.wait_healthy();
        Self {
            nodes,
            recipe,
            _dir: dir,
        }
    }

    pub fn endpoint(node: &str) -> String {
        let number = NODES.iter().position(|name| *name == node).unwrap();
        format!("https://10.40.0.1{number}:2379")
    }

    /// Runs a test with a client of `node`.
    pub fn with_load(&self, node: &str, test: impl FnOnce(&mut Load) + Send) {
        let connect = || Load::new(&self.nodes.admin(), &Self::endpoint(node));
        self.nodes.visit(|| test(&mut connect()));
    }

    #[track_caller]
    pub fn sh(&self, node: &str, script: &str) -> String {
        must(&mut self.nodes.shell(node, script))
    }

    /// Returns what `imgbuild status` prints, whatever its exit code.
    pub fn status(&self) -> String {
        String::from_utf8(run(&mut self.nodes.imgbuild("status")).stdout).unwrap()
    }

    #[track_caller]
    pub fn restarts(&self, node: &str) -> u32 {
        let count = self.sh(node, "systemctl show --value --property=NRestarts etcd");
        count.trim().parse().unwrap()
    }

    /// Asserts that etcd has run since the boot, and would have fitted into the memory.
    #[track_caller]
    pub fn assert_endured(&self, node: &str) {
        assert_eq!(self.restarts(node), 0, "etcd on {node} has restarted");
        let script = "cat /proc/$(systemctl show --value --property=MainPID etcd)/status";
        let status = self.sh(node, script);
        let mut words = status.split_whitespace();
        // The peak would include the mapped database, which the kernel can evict.
        words.find(|word| *word == "RssAnon:").unwrap();
        let used = words.next().unwrap().parse::<usize>().unwrap() * 1024;
        eprintln!("etcd on {node} takes {} MB of memory", used / MB);
        assert!(used < MAX_MEMORY);
    }

    /// Adds keys until `status` reports that live data fills the quota, and returns that report.
    #[track_caller]
    pub fn fill_with_live_data(&self, load: &mut Load) -> String {
        eventually("a quota full of live data", || {
            load.exceed_quota(5 * MB, 100 * KB);
            let status = self.status();
            let is_full = status.contains("with live data");
            if is_full { Ok(status) } else { Err(status) }
        })
    }
}
