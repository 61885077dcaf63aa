//! The rollout loop on nodes in namespaces: checks, hooks, `reboot` and `shutdown`.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{assert_says, first_nodes, small_copy};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::program::paused::Halted;
use crate::support::{build, must, must_fail, run, scratch};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;

/// The hooks log their name and the running generation. A file makes each command fail.
const UPDATES: &str = r#"
[updates]
checks = ['test "$HOME" = /root && ! cat /etc/broken && ! cat /var/broken && cat /var/check | sh']
before_restart = ['echo before $(cat /run/imgbuild/generation) >>/var/hooks', '! cat /var/no-before']
after_restart = ['! cat /var/no-after', 'echo after $(cat /run/imgbuild/generation) >>/var/hooks']

# With one file from the start, later ones leave the shared layers as they are.
[[file]]
path = "/etc/first"
content = "file"
"#;

struct Cluster {
    nodes: Machines,
    recipe: PathBuf,
    text: String,
    _dir: tempfile::TempDir,
}

impl Cluster {
    fn start(count: usize) -> Self {
        let dir = scratch();
        let (recipe, out) = (small_copy(dir.path(), "vm-3node"), dir.path().join("out"));
        let text = fs_err::read_to_string(&recipe).unwrap();
        let text = first_nodes(&text, count).replace("[image]\n", "[image]\nzstd_level = 1\n");
        let text = text + UPDATES;
        fs_err::write(&recipe, &text).unwrap();
        build(recipe.to_str().unwrap(), &out);
        Self {
            nodes: Machines::start(&recipe, &out, count),
            recipe,
            text,
            _dir: dir,
        }
    }

    fn extend_recipe(&self, more: &str) {
        fs_err::write(&self.recipe, format!("{}{more}", self.text)).unwrap();
    }

    fn sh(&self, node: &str, script: &str) -> String {
        must(&mut self.nodes.shell(node, "root", script))
    }

    /// Returns the hooks that have run since the last call.
    fn hooks(&self, node: &str) -> String {
        self.sh(node, "cat /var/hooks; : >/var/hooks")
    }

    fn boot_id(&self, node: &str) -> String {
        self.sh(node, "cat /proc/sys/kernel/random/boot_id")
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        message(&must(self.nodes.imgbuild(line).arg("--json")))["data"].take()
    }

    #[track_caller]
    fn fails(&self, line: &str, expected: &[&str]) {
        assert_says(&must_fail(&mut self.nodes.imgbuild(line), 9), expected);
    }

    /// Waits until a file on the node contains `text`.
    #[track_caller]
    fn wait_for(&self, node: &str, path: &str, text: &str) {
        let deadline = Deadline::after_secs(600);
        let path = self.nodes.root(node).join(path);
        while !fs_err::read_to_string(&path).is_ok_and(|content| content.contains(text)) {
            assert!(!deadline.has_passed(), "{path:?} lacks {text:?}");
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Saves the wait for the lock of a killed command to expire.
    fn drop_lock(&self) {
        must(&mut self.nodes.imgbuild("etcdctl del imgbuild/updates/turn"));
    }
}

#[test]
fn after_restart_runs_however_the_rollout_ends() {
    const NODE: &str = "etcd-0";
    let cluster = Cluster::start(1);

    cluster.sh(NODE, "echo no replica >/var/no-before");
    cluster.fails("reboot --yes", &["was not restarted", "no replica"]);
    assert_eq!(cluster.hooks(NODE), "before 0\nafter 0\n");
    cluster.sh(NODE, "rm /var/no-before");

    // A trial that is resumed after kill -9 does not excuse the unit that it broke.
    cluster.extend_recipe("[[file]]\npath = '/etc/failed-units'\ncontent = 'app.service'\n");
    let mut deploy = cluster
        .nodes
        .imgbuild("deploy --yes --quiet")
        .spawn()
        .unwrap();
    cluster.wait_for(NODE, "etc/failed-units", "app");
    deploy.kill().unwrap();
    deploy.wait().unwrap();
    cluster.nodes.wait_until(|report| {
        report.contains("app.service has failed") && report.contains("leader")
    });
    cluster.drop_lock();
    cluster.fails("reboot --yes", &["in the middle of a deploy", "--rollback"]);
    // End the trial at the fifth query. An excused unit would pass at the third.
    let timer = "echo >>/run/asked; [ $(wc -l </run/asked) -lt 5 ] || [ ! -e /run/imgbuild/trial ] || systemctl reboot";
    cluster.sh(NODE, &format!("echo '{timer}' >/var/check"));
    let expected = ["rolled back to generation 0: app.service has failed"];
    cluster.fails("deploy --yes", &expected);
    assert_eq!(cluster.hooks(NODE), "before 0\nafter 0\n");

    // If the hook fails, the generation stays, and the same command finishes the job.
    cluster.sh(NODE, "rm /var/check; echo still cordoned >/var/no-after");
    cluster.extend_recipe("[[file]]\npath = '/etc/motd'\ncontent = 'hello'\n");
    for _ in 0..2 {
        cluster.fails("deploy --yes", &["after_restart failed", "still cordoned"]);
    }
    let status = cluster.json("status")["nodes"][0].take();
    assert_eq!(status["on_trial"], false);
    assert_eq!(status["problems"][0]["subject"], "after_restart has failed");
    cluster.sh(NODE, "rm /var/no-after");
    cluster.json("deploy --yes");
    assert_eq!(cluster.hooks(NODE), "before 0\nafter 2\n");

    // Without its client, the node runs the hook itself.
    let mut reboot = cluster.nodes.imgbuild("reboot --yes");
    Halted::when(&mut reboot, "rebooting etcd-0", 0).end("KILL");
    cluster.wait_for(NODE, "var/hooks", "before 2\nafter 2\n");
}

#[test]
fn unhealthy_node_blocks_others_but_not_its_repair() {
    let cluster = Cluster::start(2);
    cluster.sh("etcd-1", "echo replica is down >/var/broken");
    let status = run(&mut cluster.nodes.imgbuild("status"));
    assert_eq!(status.status.code(), Some(9));
    let expected = ["now: etcd-1: check failed", "replica is down"];
    assert_says(&String::from_utf8_lossy(&status.stdout), &expected);
    let mut without_secret = cluster.nodes.imgbuild("status --admin");
    let status = must(without_secret.arg(cluster.nodes.admin()));
    assert_says(&status, &["the checks of etcd-0, etcd-1 were not run"]);

    let expected = ["replica is down", "--ignore-unhealthy etcd-1"];
    cluster.fails("reboot etcd-0 --yes", &expected);
    assert_eq!(cluster.hooks("etcd-0"), "");
    cluster.sh("etcd-0", "touch /var/no-before");
    let ignoring = "reboot etcd-0 --yes --ignore-unhealthy etcd-1";
    cluster.fails(ignoring, &["before_restart failed"]);
    cluster.sh("etcd-0", "rm /var/no-before /var/hooks");
    cluster.sh("etcd-1", "rm /var/broken");

    // Both nodes fail the check until they have the new file.
    for node in ["etcd-0", "etcd-1"] {
        cluster.sh(node, "echo 'test -e /etc/repaired' >/var/check");
    }
    cluster.extend_recipe("[[file]]\npath = '/etc/repaired'\ncontent = 'yes'\n");
    cluster.json("deploy --yes");
    for node in ["etcd-0", "etcd-1"] {
        assert_eq!(cluster.hooks(node), "before 0\nafter 1\n");
    }

    // New certificates that break a service reach only one node.
    let breaks = "[ $(cat /run/imgbuild/generation) = 1 ] || echo app.service >/etc/failed-units; \
                  [ ! -e /etc/failed-units ]";
    for node in ["etcd-0", "etcd-1"] {
        cluster.sh(node, &format!("echo '{breaks}' >/var/check"));
    }
    cluster.fails("renew", &["is not healthy: app.service has failed"]);
    let mut generations =
        ["etcd-0", "etcd-1"].map(|it| cluster.sh(it, "cat /run/imgbuild/generation"));
    generations.sort();
    assert_eq!(generations, ["1\n", "2\n"]);
}

#[test]
fn reboot_resumes_and_shutdown_hands_over() {
    let cluster = Cluster::start(2);
    let unconfirmed = |line| must_fail(&mut cluster.nodes.imgbuild(line), 2);
    assert_says(&unconfirmed("reboot"), &["pass --yes"]);
    assert_says(&unconfirmed("shutdown --yes"), &["--confirm vm-3node"]);

    // The unhealthy node goes first, and the reboot repairs it.
    let boot_ids = || ["etcd-0", "etcd-1"].map(|node| cluster.boot_id(node));
    let initial = boot_ids();
    cluster.sh("etcd-1", "touch /etc/broken");
    cluster.sh("etcd-0", "touch /var/no-before");
    cluster.fails("reboot --yes", &["etcd-0 was not restarted"]);
    let halfway = boot_ids();
    assert!(halfway[0] == initial[0] && halfway[1] != initial[1]);
    cluster.sh("etcd-0", "rm /var/no-before /var/hooks");
    let rebooted = cluster.json("reboot --yes");
    assert_eq!(rebooted["nodes"], json!(["etcd-1", "etcd-0"]));
    let last = boot_ids();
    assert!(last[0] != initial[0] && last[1] == halfway[1]);
    for node in ["etcd-0", "etcd-1"] {
        assert_eq!(cluster.hooks(node), "before 0\nafter 0\n");
    }

    let stopped = cluster.json("shutdown etcd-1 --yes");
    assert_eq!(stopped["nodes"], json!(["etcd-1"]));
    let expected = ["etcd-1 cannot be reached", "powered on"];
    cluster.fails("reboot etcd-1 --yes", &expected);
    cluster.nodes.switch_on("etcd-1");
    cluster.wait_for("etcd-1", "var/hooks", "before 0\nafter 0\n");

    let stopped = cluster.json("shutdown --confirm vm-3node");
    assert_eq!(stopped["nodes"], json!(["etcd-0", "etcd-1"]));
    cluster.fails(
        "status",
        &["etcd-0 does not respond", "etcd-1 does not respond"],
    );
}

#[test]
fn repair_of_a_shared_fault_finds_its_order_and_ignored_nodes_are_left_out() {
    let cluster = Cluster::start(3);
    // Every node needs the repair on etcd-2, as a replica needs its primary. A failure ends a trial.
    let check = "if [ -e /etc/repaired ] && [ $(cat /etc/hostname) = etcd-2 ]; then etcdctl put primary up; fi; \
                 [ -z \"$(etcdctl get primary)\" ] || exit 0; \
                 if [ -e /run/asked ]; then systemctl reboot; fi; \
                 [ ! -e /run/imgbuild/trial ] || : >/run/asked; false";
    let names = ["etcd-0", "etcd-1", "etcd-2"];
    for node in names {
        cluster.sh(node, &format!("echo '{check}' >/var/check"));
    }
    cluster.extend_recipe("[[file]]\npath = '/etc/repaired'\ncontent = 'yes'\nrestart = []\n");
    let output = run(&mut cluster.nodes.imgbuild("deploy"));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    assert_says(
        &printed,
        &[
            "rolled back to generation 0",
            "may have to be repaired first",
        ],
    );
    for node in names {
        assert_eq!(cluster.sh(node, "cat /etc/repaired; rm /var/check"), "yes");
    }

    cluster.nodes.switch_off("etcd-2");
    cluster.extend_recipe("[[file]]\npath = '/etc/repaired'\ncontent = 'again'\nrestart = []\n");
    let deployed = cluster.json("deploy --ignore-unhealthy etcd-2");
    assert_eq!(deployed["nodes"].as_array().unwrap().len(), 2);
    assert_eq!(cluster.sh("etcd-1", "cat /etc/repaired"), "again");
}
