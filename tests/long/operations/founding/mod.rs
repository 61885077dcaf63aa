//! Members without data found a cluster only once all others have answered, on whole nodes in containers.

mod random;

use crate::support::fixtures::inputs::{
    assert_says, first_nodes, keep_few_modules, recipe_copy, replace_in, without_etcd,
};
use crate::support::fixtures::released_version::{Older, VERSION_0_5_0};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::nodes::founding::Peers;
use crate::support::{build, extract_layer, imgbuild, must, run, scratch, unsquash};
use std::path::{Path, PathBuf};
use std::process::Command;

const NODES: [&str; 5] = ["etcd-0", "etcd-1", "etcd-2", "etcd-3", "etcd-4"];
const GATEWAY: &str = "10.40.0.1/24";
const BUILT: &str = "source = \"build\"\nversion = \"3.6\"";
const DEBIAN: &str = "source = 'debian'\nconfig = 'environment'";
const NEWEST: &str = "source = 'build'\nversion = '3.7.2'\nconfig = 'flags'";

/// Writes `vm-3node` with up to five members, and these keys instead of its choice of etcd.
fn write_recipe(dir: &Path, count: usize, etcd: &str) -> PathBuf {
    let recipe = recipe_copy(dir, "vm-3node");
    let mut text = fs_err::read_to_string(&recipe).unwrap();
    for number in [3, 4] {
        text += &format!("[[node]]\nname = 'etcd-{number}'\naddress = '10.40.0.1{number}'\n");
    }
    fs_err::write(&recipe, first_nodes(&text, count)).unwrap();
    keep_few_modules(&recipe);
    if etcd != BUILT {
        replace_in(&recipe, BUILT, etcd);
        must(imgbuild().arg("lock").arg(&recipe));
    }
    recipe
}

fn build_images(recipe: &Path) -> PathBuf {
    build(recipe.to_str().unwrap(), &recipe.with_file_name("out"))
}

/// Returns nodes that are off, and have new disks.
fn set_up(recipe: &Path, out: &Path, names: &[&str]) -> Containers {
    let nodes = Containers::start(recipe, out, GATEWAY, names);
    for node in names {
        // Waits until it has started, so that it notices the power cut.
        nodes.root(node);
        nodes.replace_disk(node);
    }
    nodes
}

fn read_waiting(nodes: &Containers, node: &str) -> Result<String, String> {
    output(&mut nodes.shell(node, "cat /run/imgbuild-founding/waiting"))
}

fn has_log(nodes: &Containers, node: &str) -> bool {
    output(&mut nodes.shell(node, "ls /var/lib/etcd/member/wal/*.wal")).is_ok()
}

#[track_caller]
fn assert_waits(nodes: &Containers, node: &str, expected: &str) {
    eventually(&format!("{node} to wait for {expected:?}"), || {
        let waiting = read_waiting(nodes, node)?;
        (waiting == expected).then_some(()).ok_or(waiting)
    });
    assert!(!has_log(nodes, node), "{node} has started etcd");
}

#[track_caller]
fn get(nodes: &Containers, node: &str, key: &str) -> String {
    let script = format!("etcdctl get {key} --print-value-only");
    eventually("a value", || output(&mut nodes.shell(node, &script)))
}

#[track_caller]
fn read_failing_status(nodes: &Containers) -> String {
    let output = run(&mut nodes.imgbuild("status"));
    assert_eq!(output.status.code(), Some(9));
    String::from_utf8(output.stdout).unwrap()
}

fn assert_rule_holds(etcd: &str, programs: &str) {
    let dir = scratch();
    let out = build_images(&write_recipe(dir.path(), 1, etcd));
    let root = dir.path().join("etcd");
    unsquash(&extract_layer(&out, "10-etcd", dir.path()), &root);
    Peers::with(&root.join(programs), |peers| {
        peers.assert_blank_peer_is_not_a_member();
        peers.assert_only_peers_count();
        peers.assert_slow_majority_counts();
        peers.assert_patient_etcdctl_waits();
        for members in [2, 3, 5] {
            peers.assert_rule_holds(members);
        }
    });
}

#[test]
fn rule_holds_for_all_states_on_etcd_3_5() {
    assert_rule_holds(DEBIAN, "usr/bin");
}

#[test]
fn rule_holds_for_all_states_on_etcd_3_6() {
    assert_rule_holds(BUILT, "usr/local/bin");
}

#[test]
fn rule_holds_for_all_states_on_etcd_3_7() {
    assert_rule_holds(NEWEST, "usr/local/bin");
}

/// Founds a cluster node by node, with power cuts. Then two disks die while the third node is off.
fn assert_survivor_keeps_its_data(etcd: &str) {
    let dir = scratch();
    let recipe = write_recipe(dir.path(), 3, etcd);
    let [survivor, second, third, ..] = NODES;
    let nodes = set_up(&recipe, &build_images(&recipe), &NODES[..3]);
    nodes.power_on(third);
    assert_waits(&nodes, third, "etcd-0 silent\netcd-1 silent\n");
    nodes.power_on(second);
    assert_waits(&nodes, third, "etcd-0 silent\n");
    nodes.power_off(third);
    nodes.power_on(third);
    assert_waits(&nodes, third, "etcd-0 silent\n");
    nodes.power_on(survivor);
    nodes.wait_healthy();
    must(&mut nodes.shell(third, "test ! -e /var/lib/etcd/.waiting"));
    // Without a quorum, the survivor cannot tell whether its very last write was committed.
    must(&mut nodes.shell(
        survivor,
        "etcdctl put precious data; etcdctl put next write",
    ));

    nodes.power_off(survivor);
    for node in [second, third] {
        nodes.replace_disk(node);
    }
    for node in [second, third] {
        nodes.power_on(node);
    }
    for node in [second, third] {
        assert_waits(&nodes, node, "etcd-0 silent\n");
    }
    let status = read_failing_status(&nodes);
    assert_says(&status, &["if this cluster ever ran, switch", "etcd-0"]);
    nodes.power_on(survivor);
    for node in [second, third] {
        assert_waits(&nodes, node, "etcd-0 has-data\n");
    }
    let status = read_failing_status(&nodes);
    assert_says(&status, &["--from-survivor"]);
    must(&mut nodes.imgbuild("restore --from-survivor --confirm vm-3node"));
    nodes.wait_healthy();
    assert_eq!(get(&nodes, third, "precious"), "data\n");

    // All data is lost, and the disks are replaced one at a time.
    for node in &NODES[..3] {
        nodes.replace_disk(node);
        nodes.power_on(node);
        nodes.root(node);
    }
    nodes.wait_healthy();
    assert_eq!(get(&nodes, third, "precious"), "");
}

#[test]
fn survivor_keeps_its_data_on_etcd_3_5() {
    assert_survivor_keeps_its_data(DEBIAN);
}

#[test]
fn survivor_keeps_its_data_on_etcd_3_6() {
    assert_survivor_keeps_its_data(BUILT);
}

#[test]
fn survivor_keeps_its_data_on_etcd_3_7() {
    assert_survivor_keeps_its_data(NEWEST);
}

/// That node starts etcd without waiting, and would never start it again if it took a waiting node for a member of a
/// different cluster.
#[test]
fn cluster_forms_with_a_node_of_0_5_0() {
    let dir = scratch();
    let recipe = write_recipe(dir.path(), 3, BUILT);
    let out = build_images(&recipe);
    let old_out = dir.path().join("old");
    let older = Older::compile(VERSION_0_5_0);
    let old_recipe = older.recipe_copy(&dir.path().join("old-recipe"), "vm-3node");
    must(
        older
            .imgbuild()
            .arg("build")
            .arg(&old_recipe)
            .arg("--out")
            .arg(&old_out),
    );
    fs_err::rename(old_out.join("etcd-0.img"), out.join("etcd-0.img")).unwrap();
    let [old, second, third, ..] = NODES;
    let nodes = set_up(&recipe, &out, &NODES[..3]);
    nodes.power_on(second);
    assert_waits(&nodes, second, "etcd-0 silent\netcd-2 silent\n");
    nodes.power_on(old);
    assert_waits(&nodes, second, "etcd-2 silent\n");
    assert!(has_log(&nodes, old));
    nodes.power_on(third);
    eventually("a write", || {
        output(&mut nodes.shell(old, "etcdctl put key value"))
    });
    for node in [second, third] {
        assert_eq!(get(&nodes, node, "key"), "value\n");
    }
}

#[test]
fn member_from_an_overlay_archive_waits_and_answers() {
    let dir = scratch();
    let recipe = write_recipe(&dir.path().join("cluster"), 2, BUILT);
    let out = build_images(&recipe);
    let mut archives = imgbuild();
    archives.arg("build").arg(&recipe).arg("--out").arg(&out);
    must(archives.args(["--format", "overlay"]));
    // A system without etcd, at the address of etcd-1.
    let plain = build_images(&without_etcd(&dir.path().join("plain")));
    fs_err::rename(plain.join("ns1.img"), out.join("ns1.img")).unwrap();
    let nodes = set_up(&recipe, &out, &["etcd-0", "ns1"]);
    nodes.power_on("ns1");
    let root = nodes.root("ns1");
    let mut tar = Command::new("nsenter");
    tar.arg(format!(
        "--user={}",
        root.with_file_name("ns/user").display()
    ));
    let archive = fs_err::File::open(out.join("etcd-1.overlay.tar.gz")).unwrap();
    tar.args(["tar", "-xpz", "-C"]).arg(&root);
    assert!(
        tar.stdin(archive.into_parts().0)
            .status()
            .unwrap()
            .success()
    );
    let start = "systemctl daemon-reload; systemctl start --no-block etcd";
    eventually("systemd", || output(&mut nodes.shell("ns1", start)));
    assert_waits(&nodes, "ns1", "etcd-0 silent\n");
    let log = must(&mut nodes.shell("ns1", "journalctl --sync; journalctl -u etcd -o cat"));
    assert_says(&log, &["waiting for etcd-0", "switch that node on"]);
    nodes.power_on("etcd-0");
    eventually("a write", || {
        output(&mut nodes.shell("etcd-0", "etcdctl put key value"))
    });
    assert_eq!(get(&nodes, "ns1", "key"), "value\n");
}
