//! Events that come from the world, and an owner who repairs them as `status` and the manual say.

use super::event::Mishap;
use super::fixture::{FIXTURE, search_path};
use super::judge::Judge;
use super::poll::poll;
use crate::support::nodes::loopback::damage_database;
use crate::support::nodes::namespaces::{Machines, NODES};
use crate::support::{must, run};
use serde_json::Value;
use std::path::Path;
use std::process::Output;
use std::time::{Duration, Instant};

const VALUE: &str = "balance=1000";
/// A disk that gives etcd the smallest quota, and the number of values of 750 kB that exceed it.
const SMALL_DISK: (&str, usize) = ("300M", 26);
/// After this, a member that has not come up on its own is not expected to.
const START_TIME: Duration = Duration::from_secs(20);

pub(super) struct Owner<'a> {
    pub(super) nodes: &'a Machines,
    pub(super) recipe: &'a Path,
    pub(super) log: &'a mut String,
}

impl Owner<'_> {
    /// Returns the rule that was broken.
    pub(super) fn endure(&mut self, mishaps: &[Mishap]) -> Result<(), String> {
        if mishaps.is_empty() {
            return Ok(());
        }
        let judge = Judge(self.nodes);
        poll("a write", || {
            judge.etcdctl(0, &format!("put account {VALUE}")).ok()
        })?;
        // Each database has the value once its member has hashed a later write.
        judge.examine()?;
        self.require_success("snapshot backup.db")?;
        for mishap in mishaps {
            *self.log += &format!("== {mishap:?}\n");
            self.suffer(*mishap)?;
            judge.check_status(&self.await_status())?;
            self.check_snapshot()?;
        }
        self.repair()?;
        match judge.etcdctl(0, "get account --print-value-only")?.trim() {
            VALUE => Ok(()),
            other => Err(format!("the repair has lost the data: {other:?}")),
        }
    }

    fn suffer(&mut self, mishap: Mishap) -> Result<(), String> {
        match mishap {
            Mishap::DamagedValue(node) => {
                // Each node gets a different value, and the file keeps its layout.
                self.change_data(node, |dir| {
                    if dir.join("member").exists() {
                        damage_database(dir, VALUE, &format!("balance=900{node}"));
                    }
                });
            }
            Mishap::BlankDisk(node) => self.change_data(node, erase_directory),
            Mishap::LostNode(node) => self.switch_off(node)?,
            Mishap::SmallDisk(node) => self.replace_with_small_disk(node)?,
            Mishap::CutsAfterNewCa(node) => self.cut_power_after_new_ca(node)?,
            Mishap::EarlyStart { is_first_off } => self.start_early(is_first_off)?,
        }
        Ok(())
    }

    /// Changes a node's data directory while its etcd is stopped. A node that is off stays as it is.
    fn change_data(&self, node: usize, change: impl FnOnce(&Path)) {
        if self.nodes.is_on(NODES[node].0) {
            self.run_script(node, "systemctl stop etcd.service");
            change(&self.nodes.root(NODES[node].0).join("var/lib/etcd"));
            self.run_script(node, "systemctl start etcd.service");
        }
    }

    fn replace_with_small_disk(&mut self, node: usize) -> Result<(), String> {
        let (size, values) = SMALL_DISK;
        for key in 1000..1000 + values {
            let put = || {
                self.nodes
                    .put_large(&FIXTURE.images().join("admin"), &key.to_string())
            };
            poll("a large write", || put().then_some(()))?;
        }
        self.change_data(node, |dir| {
            erase_directory(dir);
            self.run_script(
                node,
                &format!("mount -t tmpfs -o size={size} disk /var/lib/etcd"),
            );
        });
        let name = NODES[node].0;
        let replaced = self.run_command(&format!("member replace {name}"));
        if replaced.status.success() {
            let verdict = Judge(self.nodes).examine();
            return verdict.map_err(|why| format!("a command has broken the cluster: {why}"));
        }
        if !String::from_utf8_lossy(&replaced.stderr).contains("cannot hold the database") {
            return Err("a small disk is refused without its reason".to_owned());
        }
        // The owner returns it.
        self.switch_off(node)
    }

    fn cut_power_after_new_ca(&mut self, node: usize) -> Result<(), String> {
        self.require_success("renew --ca")?;
        self.require_success("renew --ca --finish")?;
        let name = NODES[node].0;
        let script = "ls /usr/lib/imgbuild/trusted; cat /etc/ssh/ssh_host_ed25519_key.pub";
        let list_keys = || must(&mut self.nodes.shell(name, "root", script));
        let before = list_keys();
        for fate in ["cut"; 6].into_iter().chain([""]) {
            self.nodes.cycle_power(name, fate);
        }
        let is_kept = list_keys() == before;
        is_kept
            .then_some(())
            .ok_or_else(|| "a fallback has brought back replaced keys".to_owned())
    }

    fn start_early(&mut self, is_first_off: bool) -> Result<(), String> {
        let text = fs_err::read_to_string(self.recipe).unwrap();
        let others =
            text.find("[[node]]\nname = \"etcd-1\"").unwrap()..text.find("[[file]]").unwrap();
        for node in [1, 2] {
            self.run_script(node, "systemctl stop etcd.service");
        }
        // `restore` leaves out no member while there is a leader.
        poll("the loss of the quorum", || {
            let status = Judge(self.nodes).etcdctl(0, "endpoint status").ok()?;
            status.contains("no leader").then_some(())
        })?;
        fs_err::write(self.recipe, text.replace(&text[others], "")).unwrap();
        self.require_success("restore backup.db --confirm sequences")?;
        fs_err::write(self.recipe, text).unwrap();
        if is_first_off {
            self.switch_off(0)?;
        }
        for node in [1, 2] {
            self.change_data(node, erase_directory);
        }
        if is_first_off {
            // Together they have a quorum, and must still not found a second cluster.
            for (name, _) in &NODES[1..] {
                let script = "cat /run/imgbuild-founding/waiting";
                poll("a new node to wait for the first", || {
                    let waiting = run(&mut self.nodes.shell(name, "root", script));
                    (waiting.stdout == b"etcd-0 silent\n").then_some(())
                })?;
            }
            self.switch_on(0)?;
        }
        Ok(())
    }

    /// A snapshot may be refused. It may be wrong only if no member that responds contradicts it.
    fn check_snapshot(&mut self) -> Result<(), String> {
        let file = self.recipe.with_file_name("rescue.db");
        let line = "get account --print-value-only --consistency s --command-timeout 2s";
        let is_right = |node| {
            Judge(self.nodes)
                .etcdctl(node, line)
                .is_ok_and(|it| it.trim() == VALUE)
        };
        if !(0..3).any(is_right) {
            return Ok(());
        }
        let saved = run_with_comparison("snapshot rescue.db", |line| {
            let _ = fs_err::remove_file(&file);
            self.run_command(line)
        });
        if !saved.status.success() {
            return Ok(());
        }
        let content = String::from_utf8_lossy(&fs_err::read(file).unwrap()).into_owned();
        if content.contains(VALUE) && !content.contains("balance=900") {
            return Ok(());
        }
        Err("a snapshot has the wrong data".to_owned())
    }

    /// Gives lost nodes new disks, and runs one command at a time until `status` succeeds.
    fn repair(&mut self) -> Result<(), String> {
        for node in (0..3).filter(|node| self.nodes.is_switched_off(NODES[*node].0)) {
            self.switch_on(node)?;
            self.change_data(node, erase_directory);
        }
        for _ in 0..6 {
            let status = self.await_status();
            if status.status.success() {
                return Judge(self.nodes).check_status(&status);
            }
            let text = String::from_utf8_lossy(&status.stdout);
            let report: Value = serde_json::from_str(text.lines().next().unwrap()).unwrap();
            // A busy machine may make it fail, and the next round repeats it.
            self.run_command(&choose_remedy(&report["data"]));
        }
        Err("the advice of status does not repair the cluster".to_owned())
    }

    /// Runs `status` until it succeeds, or until etcd has had time to start.
    fn await_status(&mut self) -> Output {
        let deadline = Instant::now() + START_TIME;
        loop {
            let is_last = Instant::now() >= deadline;
            let status = run_with_comparison("status --json", |line| {
                run(self.nodes.imgbuild(line).env("PATH", search_path()))
            });
            if status.status.success() || is_last {
                *self.log += &format!("status: {}", String::from_utf8_lossy(&status.stdout));
                return status;
            }
            std::thread::sleep(START_TIME / 4);
        }
    }

    fn run_command(&mut self, line: &str) -> Output {
        let output = run(self.nodes.imgbuild(line).env("PATH", search_path()));
        let printed = String::from_utf8_lossy(&output.stderr);
        *self.log += &format!("== {line}\n{printed}{}\n", output.status);
        output
    }

    fn require_success(&mut self, line: &str) -> Result<(), String> {
        let is_done = self.run_command(line).status.success();
        is_done
            .then_some(())
            .ok_or_else(|| format!("a command fails: {line}"))
    }

    fn run_script(&self, node: usize, script: &str) {
        must(&mut self.nodes.shell(NODES[node].0, "root", script));
    }

    fn switch_off(&self, node: usize) -> Result<(), String> {
        self.nodes.switch_off(NODES[node].0);
        poll("the power cut", || {
            (!self.nodes.is_on(NODES[node].0)).then_some(())
        })
    }

    fn switch_on(&self, node: usize) -> Result<(), String> {
        self.nodes.switch_on(NODES[node].0);
        poll("the boot", || self.nodes.is_on(NODES[node].0).then_some(()))
    }
}

/// Runs a command, and again with `--compare-data` if it says that the database is too large to compare.
fn run_with_comparison(line: &str, mut run: impl FnMut(&str) -> Output) -> Output {
    const OPTION: &str = "--compare-data";
    let output = run(line);
    let printed = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    if printed.iter().any(|text| text.contains(OPTION)) {
        return run(&format!("{line} {OPTION}"));
    }
    output
}

/// Returns the `member` command that `status` advises, or else the one in docs/backup.md.
fn choose_remedy(report: &Value) -> String {
    let advice = report["to_do"].to_string();
    if report["may_fail"].is_null() || advice.contains("cannot tell") {
        return "restore backup.db --confirm sequences".to_owned();
    }
    let advised = advice
        .split('`')
        .find_map(|it| it.strip_prefix("imgbuild member "));
    if let Some((_, words)) = advised.and_then(|it| it.split_once(' ')) {
        return format!("member {words}");
    }
    let mut members = report["members"].as_array().unwrap().iter();
    match members.find(|member| member["answer"].is_null()) {
        Some(silent) => format!("member replace {}", silent["node"].as_str().unwrap()),
        None => "status".to_owned(),
    }
}

fn erase_directory(dir: &Path) {
    fs_err::remove_dir_all(dir).unwrap();
    fs_err::create_dir(dir).unwrap();
}
