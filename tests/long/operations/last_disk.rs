//! `restore` when one member's disk is all that is left.

use crate::support::fixtures::inputs::{assert_says, remove_free_space, replace_in, small_copy};
use crate::support::fixtures::released_version::{Older, VERSION_0_5_0};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::nodes::namespaces::{Machines, NODES};
use crate::support::program::json_output::message;
use crate::support::program::terminal::run_on_terminal;
use crate::support::{build, must, must_fail, scratch, tool};
use serde_json::json;
use std::path::{Path, PathBuf};

const FROM_SURVIVOR: &str = "restore --from-survivor --confirm vm-3node";
const NEW_DISKS: [&str; 2] = ["etcd-1", "etcd-2"];
const KILL: &str = "kill -9 $(cat /run/etcd.pid); systemctl stop etcd.service";

fn build_images(dir: &Path) -> (PathBuf, PathBuf) {
    let recipe = small_copy(dir, "vm-3node");
    replace_in(&recipe, "[image]\n", "[image]\nzstd_level = 1\n");
    let out = build(recipe.to_str().unwrap(), &dir.join("out"));
    (recipe, out)
}

fn start(dir: &Path) -> Machines {
    let (recipe, out) = build_images(dir);
    Machines::start(&recipe, &out, 3)
}

#[track_caller]
fn on(nodes: &Machines, node: &str, script: &str) -> String {
    let script =
        format!("set -e; export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s; {script}");
    must(&mut nodes.shell(node, "root", &script))
}

fn erase_two_disks(nodes: &Machines) {
    for node in NEW_DISKS {
        on(nodes, node, &format!("{KILL}; rm -rf /var/lib/etcd*"));
    }
}

fn start_etcd(nodes: &Machines, names: &[&str]) {
    for node in names {
        on(nodes, node, "systemctl start etcd.service");
    }
}

#[track_caller]
fn assert_keys(nodes: &Machines, expected: &[&str]) {
    for (node, _) in NODES {
        let keys = on(nodes, node, "etcdctl get --prefix / --keys-only");
        assert_eq!(Vec::from_iter(keys.split_whitespace()), expected, "{node}");
    }
}

#[test]
fn restarted_survivor_is_restored_with_the_writes_in_its_log() {
    let dir = scratch();
    let nodes = start(dir.path());
    // Enough for a tree of pages, with values that span several.
    let fill = "for i in $(seq 40); do head -c $((i * 300)) /dev/zero | tr '\\0' x | etcdctl put fill$i; done
        etcdctl put /old a; etcdctl put /deleted a; etcdctl del /deleted; etcdctl compaction 20 --physical
        systemctl stop etcd.service; cp /var/lib/etcd/member/snap/db /var/db; systemctl start etcd.service";
    on(&nodes, "etcd-0", fill);
    nodes.wait();
    on(&nodes, "etcd-0", "etcdctl put /last a; etcdctl put sync a");
    // The power fails before the database has the last writes.
    let cut = format!("{KILL}; cp /var/db /var/lib/etcd/member/snap/db");
    on(&nodes, "etcd-0", &cut);
    erase_two_disks(&nodes);
    start_etcd(&nodes, &["etcd-0", "etcd-1", "etcd-2"]);

    let printed = must(&mut nodes.imgbuild(FROM_SURVIVOR));
    assert_says(&printed, &["survivor.db contains the data of etcd-0"]);
    assert_keys(&nodes, &["/last", "/old"]);
    let last = on(&nodes, "etcd-2", "etcdctl get --print-value-only fill40");
    assert_eq!(last.trim().len(), 12_000);
    assert!(!dir.path().join("out/data-of-etcd-0.db").exists());
}

#[test]
fn snapshot_on_the_last_disk_is_listed_and_restored() {
    let dir = scratch();
    let nodes = start(dir.path());
    let key = dir.path().join("key").display().to_string();
    tool("age-keygen", &["-o", &key]);
    let save = "rm -rf /var/lib/etcd-snapshots; mkdir -m 700 /var/lib/etcd-snapshots; cd /var/lib/etcd-snapshots
        etcdctl put /first a; etcdctl snapshot save 2026-01-01T040000Z.db
        etcdctl put /second a; etcdctl snapshot save plain; etcdctl del --prefix /";
    on(&nodes, "etcd-0", save);
    let snapshots = nodes.root("etcd-0").join("var/lib/etcd-snapshots");
    let [plain, sealed] = ["plain", "2026-01-02T040506Z.db"].map(|name| snapshots.join(name));
    let [plain, sealed] = [&plain, &sealed].map(|path| path.to_str().unwrap());
    tool("age", &["-e", "-i", &key, "-o", sealed, plain]);
    erase_two_disks(&nodes);
    on(&nodes, "etcd-0", KILL);
    start_etcd(&nodes, &["etcd-0", "etcd-1", "etcd-2"]);

    nodes.switch_off("etcd-2");
    eventually("the power cut", || {
        let listed = message(&output(&mut nodes.imgbuild("restore --list --json"))?);
        let is_unknown = listed["data"]["unknown"] == json!(["etcd-2"]);
        is_unknown.then_some(()).ok_or_else(|| listed.to_string())
    });
    assert_says(
        &must(&mut nodes.imgbuild("restore --list")),
        &[
            "etcd-0/2026-01-01T040000Z",
            "--from-member etcd-0/2026-01-02T040506Z --out ",
        ],
    );
    nodes.switch_on("etcd-2");
    let restore = |words: &str| nodes.imgbuild(&format!("restore --from-member {words}"));
    let refusal =
        |words: &str, code| must_fail(restore(words).args(["--confirm", "vm-3node"]), code);
    assert_says(&refusal("etcd-1", 9), &["etcd-1 has no snapshot", "--list"]);
    assert_says(&refusal("etcd-0", 2), &["--identity FILE"]);

    let newest = restore(&format!("etcd-0 --identity {key}"));
    let (code, printed) = run_on_terminal(&newest, "no");
    assert_eq!(code, Some(2), "{printed}");
    let (code, printed) = run_on_terminal(&newest, "vm-3node");
    assert_eq!(code, Some(0), "{printed}");
    let question = "(taken 2026-01-02 04:05:06 UTC, revision 3, ";
    assert_says(
        &printed,
        &[question, "KiB)", "cannot save the present data"],
    );
    assert_says(&printed, &["on etcd-0 as ", "former-etcd-0-"]);
    assert_keys(&nodes, &["/first", "/second"]);

    must(restore("etcd-0/2026-01-01T040000Z.db").args(["--confirm", "vm-3node"]));
    assert_keys(&nodes, &["/first"]);
}

/// Their cluster has the survivor's cluster ID and member IDs.
#[test]
fn cluster_that_released_images_founded_is_never_preferred() {
    let (older, dir) = (Older::compile(VERSION_0_5_0), scratch());
    let (recipe, out) = (
        older.recipe_copy(dir.path(), "vm-3node"),
        dir.path().join("out"),
    );
    remove_free_space(&recipe);
    must(
        older
            .imgbuild()
            .arg("build")
            .arg(&recipe)
            .arg("--out")
            .arg(&out),
    );
    let nodes = Machines::start(&recipe, &out, 3);
    on(
        &nodes,
        "etcd-0",
        "etcdctl put /old/1 a; etcdctl put /old/2 a",
    );

    // The survivor runs on, but no peer reaches it.
    let cut_off = |verb: &str| {
        for node in NEW_DISKS {
            let mut route = nodes.command_from(node, "ip");
            must(route.args(["route", verb, "prohibit", NODES[0].1]));
        }
    };
    cut_off("add");
    let found_cluster = |script: &str| {
        erase_two_disks(&nodes);
        start_etcd(&nodes, &NEW_DISKS);
        eventually("a new cluster", || {
            output(&mut nodes.shell("etcd-1", "root", script))
        });
    };
    found_cluster("for i in 1 2 3 4 5; do etcdctl put /new/$i a || exit; done");
    let error = must_fail(&mut nodes.imgbuild(FROM_SURVIVOR), 9);
    assert_says(
        &error,
        &[
            "etcd-0: revision 3",
            "2 keys such as /old/1, /old/2",
            "5 keys such as /new/1",
            "data-of-etcd-0.db",
        ],
    );

    // The survivor's etcd is down, and its agent cannot send the data.
    on(&nodes, "etcd-0", "kill -STOP $(cat /run/etcd.pid)");
    let error = must_fail(&mut nodes.imgbuild(FROM_SURVIVOR), 9);
    assert_says(&error, &["etcd-0: etcd does not respond", "/new/1"]);
    on(&nodes, "etcd-0", "kill -CONT $(cat /run/etcd.pid)");

    // A cluster without any write has nothing to lose.
    found_cluster("etcdctl endpoint health");
    std::thread::scope(|scope| {
        let restore = scope.spawn(|| must(&mut nodes.imgbuild(FROM_SURVIVOR)));
        while !out.join(".restoring").exists() && !restore.is_finished() {
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
        cut_off("del");
    });
    assert_keys(&nodes, &["/old/1", "/old/2"]);
}

/// With the nodes' own systemd, and the snapshot that they take by default.
#[test]
fn survivor_of_a_power_cut_has_its_data_and_a_snapshot() {
    let dir = scratch();
    let (recipe, out) = build_images(dir.path());
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &NODES.map(|(node, _)| node));
    nodes.wait_healthy();
    let writes = "etcdctl put /saved a; systemctl start etcd-snapshot; etcdctl put /later a";
    must(&mut nodes.shell("etcd-0", writes));
    let restore_after_loss = |source: &str| {
        nodes.power_off("etcd-0");
        NEW_DISKS.iter().for_each(|node| nodes.replace_disk(node));
        NODES
            .iter()
            .rev()
            .for_each(|(node, _)| nodes.power_on(node));
        must(&mut nodes.imgbuild(&format!("restore {source} --confirm vm-3node")));
        nodes.wait_healthy();
        must(&mut nodes.shell("etcd-2", "etcdctl get --prefix / --keys-only"))
    };
    let listed = message(&must(&mut nodes.imgbuild("restore --list --json")));
    let snapshots = listed["data"]["snapshots"].as_array().unwrap();
    let saved = snapshots
        .iter()
        .rfind(|snapshot| snapshot["node"] == "etcd-0");
    let saved = saved.unwrap()["name"].as_str().unwrap();

    assert_eq!(
        restore_after_loss("--from-survivor"),
        "/later\n\n/saved\n\n"
    );
    assert_eq!(
        restore_after_loss(&format!("--from-member {saved}")),
        "/saved\n\n"
    );
}
