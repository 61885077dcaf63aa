//! Three years of an owner, on the disk of the first day: monthly updates, twelve kernels, packages
//! that come and go, and rollbacks. No step may be refused, and nothing may pile up on the node.
//!
//! The months are states of a mirror: the clock does not move.

mod mirror;
mod node;
mod owner;

use crate::support::fixtures::inputs::{assert_says, scratch_beside_store};
use crate::support::shared_scratch;
use mirror::Mirror;
use node::{Node, Sizes};
use owner::{Owner, build_with_htop};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

const MONTHS: u32 = 36;
/// Every system has it, and no package depends on its exact version.
const LIBRARY: &str = "zlib1g";
const DEPLOY: &str = "deploy --yes";
const DEPLOY_KERNEL: &str = "deploy --yes --allow-kernel-change";
/// About the size of Docker, Python and nginx in a layer.
const SERVER_SIZE: usize = 150 << 20;

/// The layers of an amd64 system, whose programs this machine can run.
static AMD64_LAYERS: LazyLock<PathBuf> = LazyLock::new(|| {
    let dir = shared_scratch();
    build_with_htop(&dir, "vm-3node");
    dir.join("out")
});

/// Returns the packages in the recipe during a month, counted from 1. All years end alike.
fn choose_packages(month: u32) -> &'static [&'static str] {
    match (month, month % 12) {
        (17..=21, _) => &["htop", "tool", "server"],
        (_, 5..=9) => &["htop", "tool"],
        (1, _) => &[],
        _ => &["htop"],
    }
}

const fn has_new_kernel(month: u32) -> bool {
    month % 3 == 2
}

/// Whether the month has an update for the node. Each costs a build, so half of them do not.
const fn has_fix(month: u32) -> bool {
    has_new_kernel(month) || matches!(month % 12, 7 | 10)
}

#[derive(Clone)]
struct System {
    kernel: String,
    /// The month of the library's last update.
    fix: Option<u32>,
    packages: &'static [&'static str],
}

struct Life {
    /// The system that the lock describes.
    expected: System,
    /// The time of the first lock.
    first_day: i64,
    node: Node,
    owner: Owner,
    mirror: Mirror,
}

impl Life {
    fn begin(dir: &Path, name: &str, server_size: usize) -> Self {
        let lock = build_with_htop(&dir.join("debian"), name);
        let text = fs_err::read_to_string(lock.with_extension("toml")).unwrap();
        let recipe = imgbuild_recipe::load(&text, name).unwrap();
        let arch = recipe.image.machine.arch.debian();
        let mut mirror = Mirror::of_lock(&dir.join("mirror"), &lock, arch);
        mirror.add_package("unused", 0);
        mirror.add_package("tool", 2 << 20);
        mirror.add_package("server", server_size);
        mirror.publish();
        let owner = Owner::new(&dir.join("owner"), name, &mirror);
        owner.lock("");
        let first_day = owner.read_time("epoch");
        let node = Node::start(&owner.recipe, &recipe, &owner.build(), &AMD64_LAYERS);
        node.run("etcdctl put since first-day");
        Self {
            expected: System {
                kernel: mirror.kernel_release(),
                fix: None,
                packages: &[],
            },
            first_day,
            node,
            owner,
            mirror,
        }
    }

    fn live_month(&mut self, month: u32) {
        let before = self.expected.clone();
        self.mirror.release_fix("unused", month);
        if has_fix(month) {
            self.mirror.release_fix(LIBRARY, month);
        }
        if has_new_kernel(month) {
            self.mirror.release_kernel();
        }
        self.mirror.publish();

        self.expected.packages = choose_packages(month);
        self.owner.set_packages(self.expected.packages);
        // The mirror no longer has the node's kernel, and the owner has not asked for a new one.
        if [2, 29].contains(&month) {
            self.owner.lock("");
            self.deploy(DEPLOY, &self.expected);
        }

        self.owner.lock("--all");
        if !has_fix(month) {
            assert_says(&self.owner.operate(&self.node, DEPLOY), &["up to date"]);
            return;
        }
        self.expected.fix = Some(month);
        self.expected.kernel = self.mirror.kernel_release();
        let line = if has_new_kernel(month) {
            DEPLOY_KERNEL
        } else {
            DEPLOY
        };
        self.deploy(line, &self.expected);

        // After a new kernel, the owner tries again. Otherwise the next month's update follows.
        if [7, 20, 31].contains(&month) {
            self.deploy(&format!("{line} --rollback"), &before);
            if has_new_kernel(month) {
                self.deploy(line, &self.expected);
            }
        }
    }

    /// Deploys, and asserts that the node then runs `expected`.
    #[track_caller]
    fn deploy(&self, line: &str, expected: &System) {
        let printed = self.owner.operate(&self.node, line);
        assert_says(&printed, &["1 node updated"]);
        assert!(!printed.contains("copies"), "{printed}");
        self.node.sync_var();
        assert_eq!(self.node.run("uname -r").trim(), expected.kernel);
        let fixes = self
            .node
            .run("! [ -e /var/lib/fixes ] || ls /var/lib/fixes");
        assert_eq!(fixes.trim().parse().ok(), expected.fix, "{fixes}");
        let installed = self.node.list_packages();
        for name in ["htop", "tool", "server"] {
            let is_installed = installed.contains(&format!("Package: {name}\n"));
            assert_eq!(is_installed, expected.packages.contains(&name), "{name}");
        }
    }

    fn take_inventory(&self) -> Inventory {
        let status = self.owner.operate(&self.node, "status");
        assert!(!status.contains("copies"), "{status}");
        // `status` needs this to warn before the first copies of the certificates expire.
        assert_eq!(self.owner.read_time("certificates-before"), self.first_day);
        Inventory {
            boot: self.node.measure_boot_partition(),
            var: self.node.measure_var(),
            keys: self.node.run("etcdctl get --from-key --keys-only !"),
        }
    }
}

/// The contents of a node at the end of a year.
struct Inventory {
    boot: Sizes,
    var: Sizes,
    /// The keys in etcd.
    keys: String,
}

/// Asserts that there are no more files than a year before, and that they have grown by at most
/// `growth` bytes.
#[track_caller]
fn assert_bounded(before: &Sizes, after: &Sizes, growth: u64) {
    let total = |sizes: &Sizes| sizes.values().sum::<u64>();
    let is_bounded = after.len() <= before.len() && total(after) <= total(before) + growth;
    assert!(is_bounded, "{before:#?} became {after:#?}");
}

fn live_three_years(name: &str, server_size: usize) {
    let dir = scratch_beside_store();
    let mut life = Life::begin(dir.path(), name, server_size);
    let mut years = Vec::new();
    for month in 1..=MONTHS {
        life.live_month(month);
        life.owner.collect_garbage();
        let used: u64 = life.node.measure_boot_partition().values().sum();
        eprintln!("{name}: month {month} ends with {} KiB", used >> 10);
        if month.is_multiple_of(12) {
            years.push(life.take_inventory());
        }
    }
    for (before, after) in years.iter().zip(&years[1..]) {
        // Four kernels have added 1 MiB to each of two generations.
        assert_bounded(&before.boot, &after.boot, 3 << 20);
        let list_records = |boot: &Sizes| {
            let mut records = boot.clone();
            records.retain(|path, _| !path.starts_with("store/"));
            records
        };
        // Numbers and versions get longer.
        assert_bounded(&list_records(&before.boot), &list_records(&after.boot), 100);
        assert_bounded(&before.var, &after.var, 100);
        assert_eq!(after.keys, before.keys);
    }
    assert_says(&years[2].keys, &["since"]);
}

#[test]
fn pi_2node_lasts_three_years() {
    live_three_years("pi-2node", SERVER_SIZE);
}

#[test]
fn pi5_3node_lasts_three_years() {
    live_three_years("pi5-3node", SERVER_SIZE);
}

/// Its disk is only meant for small services.
#[test]
fn vm_3node_lasts_three_years() {
    live_three_years("vm-3node", 16 << 20);
}
