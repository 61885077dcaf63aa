//! Power that fails while a node starts for the first time.

use crate::support::vm::cluster::Cluster;
use std::time::{Duration, Instant};

/// The console's words for the first step that writes to the disk.
pub const PARTITION: &str = "creating the state partition";
pub const FILE_SYSTEM: &str = "creating the file system for /var";
/// systemd resets the terminal when it starts.
pub const SYSTEMD: &str = "\x1b[!p";

/// When the power fails: so many milliseconds after the console of a boot shows one of these
/// texts. The later ones of a row are for boots that find the earlier work done.
pub type Cut = (&'static [&'static str], u64);

/// Takes the power away at each of these instants, starting the node again in between; it is off
/// afterwards. The texts that preceded the cuts.
#[track_caller]
pub fn cut_off(cluster: &mut Cluster, node: &str, cuts: &[Cut]) -> Vec<&'static str> {
    let mut interrupted = Vec::new();
    for (nth, (markers, delay)) in cuts.iter().enumerate() {
        let before = if nth == 0 {
            0
        } else {
            cluster.command(&format!("start {node}"));
            cluster.console(node).len()
        };
        interrupted.push(await_console(cluster, node, before, markers, 300));
        std::thread::sleep(Duration::from_millis(*delay));
        cluster.command(&format!("kill {node}"));
        cluster.wait("the node off", 60, |nodes| nodes[node].state == "off");
    }
    interrupted
}

/// Waits until a console shows one of these texts after its first `before` bytes; which.
#[track_caller]
pub fn await_console<'a>(
    cluster: &mut Cluster,
    node: &str,
    before: usize,
    markers: &[&'a str],
    seconds: u64,
) -> &'a str {
    let deadline = Instant::now() + Duration::from_secs(seconds);
    loop {
        let console = cluster.console(node);
        let since = console.get(before..).unwrap_or_default();
        if let Some(marker) = markers.iter().find(|marker| since.contains(**marker)) {
            return marker;
        }
        assert!(
            Instant::now() < deadline,
            "none of {markers:?} within {seconds} s in:\n{since}"
        );
        cluster.assert_running();
        std::thread::sleep(Duration::from_millis(20));
    }
}
