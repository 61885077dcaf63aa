//! SD cards on QEMU's models of Raspberry Pis: firmware's files, kernel, device tree and command
//! line are those of the card.

use crate::support::fixtures::inputs::first_nodes;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::walkthrough::etcd_version;
use crate::support::{must, scratch, variant};
use std::time::{Duration, Instant};

/// The recipe's nodes form a cluster. One of them may be on the model of its board.
pub fn forms_a_cluster(recipe: &str, nodes: &[&str], on_board: Option<&str>) {
    let _turn = boot_slots::cluster(nodes.len());
    let out = scratch();
    let machine = on_board.map(|node| format!("{node}=board"));
    // A Pi has no clock.
    let mut options = vec!["--clock", "1970-01-01T00:00:00"];
    options.extend(machine.iter().flat_map(|machine| ["--machine", machine]));
    let mut cluster = Cluster::start(recipe, out.path(), &options);
    if let Some(node) = on_board {
        await_healthy_board(&mut cluster, node);
    }
    cluster.wait_healthy(nodes, 900);
    let others: Vec<&str> = nodes
        .iter()
        .copied()
        .filter(|node| Some(*node) != on_board)
        .collect();
    cluster.wait_clean(&others, 300);
    if let Some(node) = on_board {
        await_running_board(&mut cluster, node);
    }
    cluster.put(nodes[0], "key", "value");
    assert_eq!(cluster.get(nodes[1], "key").as_deref(), Some("value"));
    let version = must(&mut cluster.curl(nodes[0], "/version"));
    let expected = format!("\"etcdserver\":\"{}\"", etcd_version(recipe));
    assert!(version.contains(&expected), "{version}");
    cluster.quit();
}

/// The recipe cut down to its first node, so that the board alone is a whole cluster.
pub fn boots_alone(recipe: &str, node: &str) {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let alone = variant(dir.path(), recipe, recipe, |text| {
        first_nodes(text, 1).to_owned()
    });
    let out = dir.path().join("out");
    let options = ["--machine", "board", "--clock", "1970-01-01T00:00:00"];
    let mut cluster = Cluster::start(alone.to_str().unwrap(), &out, &options);
    await_healthy_board(&mut cluster, node);
    await_running_board(&mut cluster, node);
    cluster.put(node, "key", "value");
    assert_eq!(cluster.get(node, "key").as_deref(), Some("value"));
    cluster.quit();
}

/// Waits until nothing more starts on a board, and nothing has failed. The journal has errors of drivers
/// whose firmware QEMU does not emulate: not looked at.
///
/// The wait for the network may fail. It gives up after two minutes of the host's time, and on a busy host
/// udev finds the USB card later than that. The member's answers show that the network works.
#[track_caller]
fn await_running_board(cluster: &mut Cluster, node: &str) {
    cluster.wait(&format!("{node} started"), 600, |nodes| {
        let report = &nodes[node].report;
        report.contains("state=running failed=0") || report.contains("state=degraded")
    });
    let report = cluster.node(node).report;
    if report.contains("state=degraded") {
        assert!(report.contains(" failed=1 "), "{report}");
        let late = "imgbuild-failed: systemd-networkd-wait-online.service";
        cluster.await_console(node, 0, late, 60);
        eprintln!("{node} found its network card late");
    }
}

/// How often a board may be switched off and on again.
const RESTARTS: u32 = 2;
/// How long all boots of a board may take together. One takes about 220 CPU seconds.
const BOOTS: Duration = Duration::from_secs(1500);

/// Waits until a node on its emulated board is healthy. Linux' driver of the board's SD controller
/// has a race that QEMU's DMA controller meets now and then (`bcm2835_finish_data`, of a request
/// that has ended already): nothing of an image can help it, so the node is switched off and on,
/// as a person would do. That is said, and bounded in number and time.
#[track_caller]
fn await_healthy_board(cluster: &mut Cluster, node: &str) {
    let begun = Instant::now();
    let mut restarts = 0;
    let mut before = cluster.console(node).len();
    while !cluster.node(node).is_healthy() {
        let console = cluster.console(node);
        let since = console.get(before..).unwrap_or_default();
        let took = begun.elapsed();
        assert!(
            took < BOOTS,
            "{node} is not healthy after {took:?}:\n{since}"
        );
        if since.contains("bcm2835_finish_data") {
            restarts += 1;
            assert!(
                restarts <= RESTARTS,
                "the SD card's driver failed again:\n{since}"
            );
            eprintln!("{node}: the SD card's driver failed after {took:?}, restart {restarts}");
            before = console.len();
            cluster.command(&format!("kill {node}"));
            cluster.wait("the node off", 60, |nodes| nodes[node].state == "off");
            cluster.command(&format!("start {node}"));
        }
        cluster.assert_running();
        std::thread::sleep(Duration::from_millis(300));
    }
    eprintln!(
        "{node} is healthy after {:?} and {restarts} restarts",
        begun.elapsed()
    );
}
