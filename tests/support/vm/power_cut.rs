//! Power cuts during a node's first boot.

use crate::support::deadline::Deadline;
use crate::support::vm::cluster::Cluster;
use std::time::Duration;

/// The console message for the first step that writes to a large disk.
pub const BOOT_PARTITION: &str = "growing the boot partition";
pub const BOOT_FILE_SYSTEM: &str = "growing the boot file system";
pub const PARTITION: &str = "creating the state partition";
pub const FILE_SYSTEM: &str = "creating the file system for /var";
/// The terminal reset sequence that systemd emits when it starts.
pub const SYSTEMD: &str = "\x1b[!p";

/// The timing of a power cut: console markers to wait for, and a delay in milliseconds after any of
/// them appears. Later markers cover boots that skip the earlier steps because they are already
/// done.
pub type Cut = (&'static [&'static str], u64);

/// Cuts the power at each of `cuts`, restarting the node in between and leaving it off at the end.
/// Returns the marker that triggered each cut.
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

/// Waits until one of `markers` appears in the console log after byte offset `before`, and returns
/// it.
#[track_caller]
pub fn await_console<'a>(
    cluster: &mut Cluster,
    node: &str,
    before: usize,
    markers: &[&'a str],
    seconds: u64,
) -> &'a str {
    let deadline = Deadline::after_secs(seconds);
    loop {
        let console = cluster.console(node);
        let since = console.get(before..).unwrap_or_default();
        if let Some(marker) = markers.iter().find(|marker| since.contains(**marker)) {
            return marker;
        }
        assert!(
            !deadline.has_passed(),
            "none of {markers:?} within {seconds} s in:\n{since}"
        );
        cluster.assert_running();
        std::thread::sleep(Duration::from_millis(20));
    }
}
