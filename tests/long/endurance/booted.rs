//! Single nodes in QEMU, with 256 MB of memory.

use crate::support::fixtures::inputs::{assert_says, first_nodes};
use crate::support::fixtures::released_version::Older;
use crate::support::nodes::containers::eventually;
use crate::support::nodes::first_year::{Year, done, etcd_started};
use crate::support::nodes::load::{KB, Load, MB};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{imgbuild, must, run, scratch, tool};
use std::path::{Path, PathBuf};
use std::process::Command;

const NODE: &str = "etcd-0";
const SMALL: [&str; 2] = ["--memory", "256"];

#[track_caller]
fn await_state(cluster: &mut Cluster, text: &str) {
    cluster.wait(text, 900, |nodes| nodes[NODE].state.contains(text));
}

/// Cuts the power, runs a script in the node's /var, and starts the node again.
fn change_var(cluster: &mut Cluster, script: &str) {
    cluster.power_off(NODE);
    let (disk, var) = (cluster.disk(NODE), scratch());
    let mount = r#"start=$(partx --noheadings --output START "$1" | sort -n | tail -n 1)
        mount -o "loop,offset=$((start * 512))" "$1" "$2"; cd "$2"; eval "$3"; cd /; umount "$2""#;
    let mut shell = Command::new("unshare");
    shell.args(["--mount", "sh", "-ec", mount, "sh"]);
    must(shell.arg(disk).arg(var.path()).arg(script));
    cluster.command(&format!("start {NODE}"));
}

#[test]
fn default_image_endures_steady_writes_and_a_full_disk() {
    let _turn = boot_slots::machine();
    let out = scratch();
    let mut cluster = Cluster::start("vm-1node", out.path(), &SMALL);
    cluster.wait_healthy(&[NODE], 900);
    let mut load = Load::new(cluster.admin(), &cluster.node(NODE).endpoint);
    let started = etcd_started(&cluster, NODE);
    load.write_steadily(600 * MB, MB, &[20 * KB]);
    assert_eq!(load.refusals, 0);
    assert_eq!(etcd_started(&cluster, NODE), started);

    // The node has no shell. A service has also taken the space that it could free: its reserves and
    // its daily snapshot.
    let fill = "rm .reserve lib/etcd/.reserve lib/etcd/member/wal/*.tmp; rm -f lib/etcd-snapshots/*
        cat /dev/zero >hog || :";
    change_var(&mut cluster, fill);
    await_state(&mut cluster, "the disk is full");
    cluster.await_console(NODE, 0, "the disk is full. Delete unneeded files", 300);
    change_var(&mut cluster, "rm hog");
    cluster.wait_healthy(&[NODE], 900);
    load.assert_kept();
    load.write_steadily(MB, MB, &[20 * KB]);
    cluster.quit();
}

/// Returns the first node of the release's `vm-3node`, with a shell on its console.
fn released_recipe(older: &Older, dir: &Path) -> PathBuf {
    let recipe = older.recipe_copy(dir, "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = first_nodes(&text, 1).replace("[access]\n", "[access]\nconsole = 'shell'\n");
    fs_err::write(&recipe, text).unwrap();
    recipe
}

fn status(year: &Year) -> String {
    String::from_utf8(run(&mut year.command("imgbuild status vm-3node")).stdout).unwrap()
}

#[test]
fn small_node_gets_its_first_limits_from_one_deploy() {
    let older = Older::compile("fcdc6802");
    let _turn = boot_slots::machine();
    let (dir, out, work) = (scratch(), scratch(), scratch());
    let recipe = released_recipe(&older, dir.path());
    let mut cluster = Cluster::start_by(older.imgbuild(), work.path(), &recipe, out.path(), &SMALL);
    cluster.wait_healthy(&[NODE], 900);
    let mut load = Load::new(cluster.admin(), &cluster.node(NODE).endpoint);
    load.start_compacting();
    load.write_steadily(20 * MB, MB, &[20 * KB]);
    let year = Year::new(&recipe, out.path());
    assert_says(&status(&year), &["etcd on etcd-0 has no limits"]);

    let deploy = run(year.command("imgbuild deploy vm-3node").arg("--yes"));
    assert!(deploy.status.success(), "{deploy:?}");
    for text in [String::from_utf8(deploy.stderr).unwrap(), status(&year)] {
        assert_says(&text, &["the disk of etcd-0 is too small"]);
    }
    cluster.await_console(NODE, 0, "too small for etcd. Enlarge the disk", 300);
    // Without limits, it dies after 191 MB in all.
    load.write_steadily(190 * MB, MB, &[20 * KB]);
    let mut console = Console::connect(&cluster.console_socket(NODE), 300);
    let restarts = console.run("systemctl show --value --property=NRestarts etcd");
    assert_eq!(restarts, "0");

    console.run("systemd-run -u hog sh -c 'while :; do cat /dev/zero >>/var/hog; sleep 1; done'");
    // A write may also time out, before etcd has met the full disk.
    eventually("etcd to fail", || {
        load.write_until_failure(200 * MB, 100 * KB);
        let state = cluster.node(NODE).state;
        let is_failing = state.contains("etcd does not start: the disk is full");
        is_failing.then_some(()).ok_or(state)
    });
    assert_says(&status(&year), &["/var on etcd-0 is full"]);
    let mut logs = imgbuild();
    logs.arg("logs").arg(&recipe).args([NODE, "etcd", "--out"]);
    let logs = must(logs.arg(out.path()));
    assert_says(&logs, &["no space left on device"]);
    console.run("systemctl stop hog; rm /var/hog");
    load.assert_kept();
    load.write_steadily(MB, MB, &[20 * KB]);
}

/// Follows "A member that has already failed" in docs/space.md.
#[test]
fn dead_node_without_limits_comes_back_with_its_data() {
    let older = Older::compile("fcdc6802");
    let _turn = boot_slots::machine();
    let (dir, out, work) = (scratch(), scratch(), scratch());
    let recipe = released_recipe(&older, dir.path());
    let start = |memory| {
        let options = ["--memory", memory];
        let mut cluster =
            Cluster::start_by(older.imgbuild(), work.path(), &recipe, out.path(), &options);
        cluster.wait_healthy(&[NODE], 900);
        cluster
    };
    let mut cluster = start("1024");
    let mut load = Load::new(cluster.admin(), &cluster.node(NODE).endpoint);
    load.start_compacting();
    load.write_until_failure(260 * MB, 200 * KB);
    await_state(&mut cluster, "etcd does not start");
    let year = Year::new(&recipe, out.path());
    assert_says(&status(&year), &["/var on etcd-0 is full", "enlarge"]);

    cluster.power_off(NODE);
    let disk = cluster.disk(NODE);
    tool(
        "qemu-img",
        &["resize", "-f", "raw", disk.to_str().unwrap(), "8G"],
    );
    cluster.command(&format!("start {NODE}"));
    cluster.wait_healthy(&[NODE], 900);
    load.assert_kept();

    done(year.command("imgbuild deploy vm-3node").arg("--yes"));
    load.write_steadily(MB, MB, &[20 * KB]);
    drop(cluster);
    let cluster = start("256");
    load.connect_to(&cluster.node(NODE).endpoint);
    load.assert_kept();
}
