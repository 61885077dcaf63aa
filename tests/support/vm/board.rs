//! Boots SD cards on QEMU's Raspberry Pi models, using the card's own firmware files, kernel,
//! device tree and command line.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::first_nodes;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::walkthrough::etcd_version;
use crate::support::{scratch, variant};
use std::time::{Duration, Instant};

/// Asserts that the recipe's nodes form a cluster. The node `on_board`, if given, runs on its
/// board's model.
pub fn forms_a_cluster(recipe: &str, nodes: &[&str], on_board: Option<&str>) {
    let _turn = boot_slots::cluster(nodes.len());
    let out = scratch();
    let machine = on_board.map(|node| format!("{node}=board"));
    // A Pi has no real-time clock.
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
        // Its journal has errors, since some drivers need firmware that QEMU doesn't emulate.
        cluster.wait_running(&[node], 600);
    }
    cluster.put(nodes[0], "key", "value");
    assert_eq!(cluster.get(nodes[1], "key").as_deref(), Some("value"));
    let version = cluster.read_page(nodes[0], "/version");
    let expected = format!("\"etcdserver\":\"{}\"", etcd_version(recipe));
    assert!(version.contains(&expected), "{version}");
    cluster.quit();
}

/// Boots only the recipe's first node on its board, as a single-member cluster.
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
    cluster.wait_running(&[node], 600);
    cluster.put(node, "key", "value");
    assert_eq!(cluster.get(node, "key").as_deref(), Some("value"));
    cluster.quit();
}

/// Maximum number of times that a board is power-cycled.
const MAX_RESTARTS: u32 = 2;
/// Total time allowed for all boots of a board. One boot takes about 220 CPU seconds.
const BOOT_TIMEOUT: Duration = Duration::from_mins(25);

/// Waits until a node on an emulated board is healthy. The Linux driver for the board's SD
/// controller has a race that QEMU's DMA controller occasionally triggers (`bcm2835_finish_data` on
/// an already completed request). The image cannot work around it, so the node is power-cycled, as
/// a user would do. Restarts are logged, and limited in number and time.
#[track_caller]
fn await_healthy_board(cluster: &mut Cluster, node: &str) {
    let (begun, deadline) = (Instant::now(), Deadline::after(BOOT_TIMEOUT));
    let mut restarts = 0;
    let mut before = cluster.console(node).len();
    while !cluster.node(node).is_healthy() {
        let console = cluster.console(node);
        let since = console.get(before..).unwrap_or_default();
        let took = begun.elapsed();
        assert!(
            !deadline.has_passed(),
            "{node} is not healthy after {took:?}:\n{since}"
        );
        if since.contains("bcm2835_finish_data") {
            restarts += 1;
            assert!(
                restarts <= MAX_RESTARTS,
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
