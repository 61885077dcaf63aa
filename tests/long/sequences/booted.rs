//! The sequences that once left a node on the wrong system, with the real boot loaders and systemd.

use crate::support::fixtures::inputs::{assert_says, first_nodes, keep_few_modules, recipe_copy};
use crate::support::fixtures::released_version::Older;
use crate::support::nodes::containers::eventually;
use crate::support::nodes::first_year::done;
use crate::support::program::json_output::message;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{imgbuild, must, run, scratch};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// It succeeds at once on a running node, but at boot it waits for the etcd that waits for it.
const HANGS_AT_BOOT: &str = r#"
[[unit]]
name = "hang.service"
wanted_by = ["multi-user.target"]
content = """
[Unit]
Before=etcd.service ssh.service
[Service]
Type=oneshot
ExecStart=sh -c 'until systemctl is-active -q etcd; do sleep 20; done'
"""
"#;

/// Cuts the first boot of the newest generation from ten minutes to 100 seconds.
const SHORTEN_FIRST_BOOT: &str = r#"cd /run/initramfs/boot; mount -o remount,rw $PWD; text=$(cat generations/states); \
    echo "${text% 600*} 100${text##* 600}" | dd of=generations/states conv=notrunc,fsync; mount -o remount,ro $PWD"#;

/// A recipe with a file that changes without a reboot.
struct Project {
    recipe: PathBuf,
    text: String,
    out: PathBuf,
}

impl Project {
    fn new(recipe: PathBuf, nodes: usize) -> Self {
        // That lock does not pin the choice of modules.
        if !recipe.ends_with("pi-2node.toml") {
            keep_few_modules(&recipe);
        }
        let text = fs_err::read_to_string(&recipe).unwrap();
        let project = Self {
            // Ten heartbeats a second would take much of an emulated processor.
            text: first_nodes(&text, nodes)
                .replace("[etcd]\n", "[etcd]\nheartbeat_ms = 500\n")
                .replace("[access]\n", "[access]\nconsole = 'shell'\n"),
            out: recipe.with_file_name("out"),
            recipe,
        };
        project.write("first", "");
        project
    }

    fn write(&self, content: &str, more: &str) {
        let file = format!("[[file]]\npath = '/etc/live'\ncontent = '{content}'\nrestart = []\n");
        fs_err::write(&self.recipe, format!("{}{file}{more}", self.text)).unwrap();
    }

    fn command(&self, mut program: Command, line: &str) -> Command {
        let (verb, words) = line.split_once(' ').unwrap_or((line, ""));
        program
            .arg(verb)
            .arg(&self.recipe)
            .arg("--out")
            .arg(&self.out);
        program.args(words.split_whitespace());
        program
    }

    fn imgbuild(&self, line: &str) -> Command {
        self.command(imgbuild(), line)
    }
}

/// Waits until `status` reports these fields for the first node that responds. Returns the findings.
#[track_caller]
fn await_status(status: impl Fn() -> Command, expected: &Value) -> String {
    eventually(&expected.to_string(), || {
        let printed = String::from_utf8(run(status().arg("--json")).stdout).unwrap();
        let report = message(printed.lines().next().unwrap())["data"].take();
        let mut fields = expected.as_object().unwrap().iter();
        let matches = fields.all(|(field, value)| report["nodes"][0][field] == *value);
        matches.then(|| report["to_do"].to_string()).ok_or(printed)
    })
}

fn cut_power(cluster: &mut Cluster, node: &str) {
    cluster.power_off(node);
    cluster.command(&format!("start {node}"));
}

fn run_on_console(cluster: &Cluster, node: &str, command: &str) -> String {
    Console::connect(&cluster.console_socket(node), 300).run(command)
}

/// Kills a deploy once the node runs its change, and cuts the power.
fn interrupt_live_change(cluster: &mut Cluster, node: &str, mut deploy: Command) {
    let mut deploy = deploy.stderr(Stdio::null()).spawn().unwrap();
    run_on_console(
        cluster,
        node,
        "until [ $(cat /etc/live) = mistake ]; do sleep 1; done",
    );
    deploy.kill().unwrap();
    deploy.wait().unwrap();
    cut_power(cluster, node);
    cluster.wait_healthy(&[node], 900);
}

fn assert_ends_on_the_right_system(recipe: &str, node: &str, options: &[&str]) {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let project = Project::new(recipe_copy(dir.path(), recipe), 1);
    let mut cluster = Cluster::start(project.recipe.to_str().unwrap(), &project.out, options);
    cluster.wait_healthy(&[node], 900);
    cluster.put(node, "kept", "through everything");
    let status = |expected| await_status(|| project.imgbuild("status"), &expected);

    project.write("second", "");
    assert_eq!(done(&mut project.imgbuild("deploy"))["reboots"], false);
    status(json!({"generation": 1, "booted": false, "fallback": 0}));
    project.write("mistake", "");
    interrupt_live_change(&mut cluster, node, project.imgbuild("deploy"));
    // No client is there to confirm this boot.
    status(json!({"generation": 1, "booted": true, "on_trial": false, "given_up": [2]}));
    let back = done(&mut project.imgbuild("deploy --rollback --yes"));
    assert_eq!(back["changes"], json!(["back to generation 0"]));
    assert_eq!(
        run_on_console(&cluster, node, "cat /etc/live; echo"),
        "first"
    );

    project.write("first", HANGS_AT_BOOT);
    assert_eq!(done(&mut project.imgbuild("deploy"))["reboots"], false);
    run_on_console(&cluster, node, SHORTEN_FIRST_BOOT);
    let before = cluster.console(node).len();
    cut_power(&mut cluster, node);
    cluster.await_console(node, before, "falling back to generation 3", 900);
    cluster.wait_healthy(&[node], 900);
    let findings = status(json!({"generation": 3, "next_generation": 3, "given_up": [4]}));
    assert_says(&findings, &["failed its first boot"]);
    assert_eq!(
        cluster.get(node, "kept").as_deref(),
        Some("through everything")
    );
    cluster.quit();
}

#[test]
fn node_with_grub_ends_on_the_right_system() {
    assert_ends_on_the_right_system("vm-3node", "etcd-0", &["--firmware", "bios"]);
}

#[test]
fn node_with_systemd_boot_ends_on_the_right_system() {
    assert_ends_on_the_right_system("vm-3node", "etcd-0", &["--firmware", "uefi"]);
}

#[test]
fn raspberry_pi_ends_on_the_right_system() {
    assert_ends_on_the_right_system("pi-2node", "controller-0", &[]);
}

#[test]
fn generations_without_states_get_them() {
    const NODE: &str = "etcd-0";
    let older = Older::compile("fcdc6802");
    let _turn = boot_slots::machine();
    let (dir, work) = (scratch(), scratch());
    let project = Project::new(older.recipe_copy(dir.path(), "vm-3node"), 1);
    let options = ["--firmware", "bios"];
    let mut cluster = Cluster::start_by(
        older.imgbuild(),
        work.path(),
        &project.recipe,
        &project.out,
        &options,
    );
    cluster.wait_healthy(&[NODE], 900);
    project.write("second", "");
    must(&mut project.command(older.imgbuild(), "deploy"));
    project.write("mistake", "");
    interrupt_live_change(
        &mut cluster,
        NODE,
        project.command(older.imgbuild(), "deploy"),
    );
    let plan = |program| must(&mut project.command(program, "deploy --rollback --dry-run"));
    assert_says(&plan(older.imgbuild()), &["back to generation 2"]);

    project.write("third", "");
    must(&mut project.imgbuild("deploy --yes"));
    let states = run_on_console(
        &cluster,
        NODE,
        "echo $(cat /run/initramfs/boot/generations/states)",
    );
    assert_says(&states, &["1 confirmed 3 booted"]);
    let back = done(&mut project.imgbuild("deploy --rollback --yes"));
    assert_eq!(back["changes"], json!(["back to generation 1"]));
    assert_eq!(
        run_on_console(&cluster, NODE, "cat /etc/live; echo"),
        "second"
    );
}
