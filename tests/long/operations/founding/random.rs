//! Seeded random sequences of new disks, power cuts and writes. No acknowledged write that a surviving disk holds may
//! be lost.

use super::{BUILT, NODES, build_images, has_log, read_waiting, set_up, write_recipe};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::{must, scratch};
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const ROUNDS: usize = 4;
const EVENTS_PER_ROUND: usize = 4;
/// A majority that may form a cluster has done so by then.
const WRITE_TIMEOUT: &str = "20s";

struct World {
    nodes: Containers,
    names: &'static [&'static str],
    on: BTreeSet<&'static str>,
    /// The acknowledged keys, and the nodes that were seen to have each on their present disk.
    holders: BTreeMap<String, BTreeSet<&'static str>>,
    writes: usize,
}

impl World {
    fn power_on(&mut self, node: &'static str) {
        if self.on.insert(node) {
            self.nodes.power_on(node);
            self.nodes.root(node);
        }
    }

    fn power_off(&mut self, node: &str) {
        if self.on.remove(node) {
            self.nodes.power_off(node);
        }
    }

    fn replace_disk(&mut self, node: &str) {
        self.on.remove(node);
        self.nodes.replace_disk(node);
        self.holders.retain(|_, holders| {
            holders.remove(node);
            !holders.is_empty()
        });
    }

    /// Cuts the power of some nodes, and gives some of those a new disk. Then switches some on, in a random order.
    fn disturb(&mut self, random: &mut StdRng) {
        let mut names = self.names.to_vec();
        names.shuffle(random);
        for node in &names {
            match random.random_range(0..5) {
                0 => self.power_off(node),
                1 => self.replace_disk(node),
                _ => continue,
            }
            eprintln!("{node} is off, and {} keys are left", self.holders.len());
        }
        names.shuffle(random);
        for node in names {
            if random.random_bool(0.7) {
                self.power_on(node);
                std::thread::sleep(Duration::from_millis(random.random_range(0..3000)));
            }
        }
    }

    fn read_keys(&self, node: &str, consistency: &str) -> Result<BTreeSet<String>, String> {
        let script = format!("etcdctl get --prefix key- --keys-only --consistency={consistency}");
        let keys = output(&mut self.nodes.shell(node, &script))?;
        Ok(keys.split_whitespace().map(str::to_owned).collect())
    }

    /// Writes through any member. A cluster that accepts it must have all earlier keys. Returns whether one did.
    fn write(&mut self) -> bool {
        let Some(client) = self.on.first() else {
            return false;
        };
        self.writes += 1;
        let key = format!("key-{}", self.writes);
        let endpoints =
            (0..self.names.len()).map(|number| format!("https://10.40.0.1{number}:2379"));
        let etcdctl = format!(
            "etcdctl --endpoints={} --dial-timeout={WRITE_TIMEOUT} --command-timeout={WRITE_TIMEOUT}",
            endpoints.collect::<Vec<_>>().join(",")
        );
        let script =
            format!("{etcdctl} put {key} x >/dev/null; {etcdctl} get --prefix key- --keys-only");
        let Ok(keys) = output(&mut self.nodes.shell(client, &script)) else {
            return false;
        };
        self.assert_complete(&keys.split_whitespace().map(str::to_owned).collect());
        self.holders.insert(key, BTreeSet::new());
        for &node in self.on.iter().filter(|node| has_log(&self.nodes, node)) {
            let keys = self.read_keys(node, "s").unwrap_or_default();
            let held = self
                .holders
                .iter_mut()
                .filter(|(key, _)| keys.contains(*key));
            held.for_each(|(_, holders)| _ = holders.insert(node));
        }
        self.holders.retain(|_, holders| !holders.is_empty());
        true
    }

    #[track_caller]
    fn assert_complete(&self, keys: &BTreeSet<String>) {
        for (key, holders) in &self.holders {
            assert!(
                keys.contains(key),
                "{key} is lost, although {holders:?} had it"
            );
        }
    }

    /// Switches all nodes on, and does what the manual says for the disks that are left.
    fn recover(&mut self) {
        self.names.iter().for_each(|node| self.power_on(node));
        eventually("the recovery", || {
            let (used, blank): (Vec<&str>, Vec<&str>) = self
                .names
                .iter()
                .partition(|node| has_log(&self.nodes, node));
            let is_held_up = |node: &&str| {
                read_waiting(&self.nodes, node)
                    .is_ok_and(|lines| lines.contains("has-data") && !lines.contains("silent"))
            };
            if used.len() > blank.len() {
                self.read_keys(used[0], "l")?;
                for node in blank {
                    // It may be a late member, which starts on its own.
                    let log = output(&mut self.nodes.shell(node, "journalctl -b -u etcd -o cat"))?;
                    if log.contains("already exists without this node") {
                        eprintln!("replacing {node}");
                        output(&mut self.nodes.imgbuild(&format!("member replace {node}")))?;
                    }
                }
            } else if blank.iter().all(is_held_up) {
                eprintln!("restoring from {used:?}");
                must(
                    &mut self
                        .nodes
                        .imgbuild("restore --from-survivor --confirm vm-3node"),
                );
            }
            output(&mut self.nodes.imgbuild("status"))
        });
        eventually("a write", || {
            self.write().then_some(()).ok_or_else(String::new)
        });
    }
}

fn play(members: usize, seed: u64) {
    let dir = scratch();
    let recipe = write_recipe(dir.path(), members, BUILT);
    let names = &NODES[..members];
    let mut world = World {
        nodes: set_up(&recipe, &build_images(&recipe), names),
        names,
        on: BTreeSet::new(),
        holders: BTreeMap::new(),
        writes: 0,
    };
    let mut random = StdRng::seed_from_u64(seed);
    for round in 0..ROUNDS {
        for _ in 0..EVENTS_PER_ROUND {
            world.disturb(&mut random);
            let is_written = world.write();
            eprintln!(
                "round {round}: {:?} are on; written: {is_written}",
                world.on
            );
        }
        world.recover();
    }
}

#[test]
fn two_members_lose_no_write() {
    play(2, 1);
}

#[test]
fn three_members_lose_no_write() {
    play(3, 2);
}

#[test]
fn five_members_lose_no_write() {
    play(5, 3);
}
