//! `pi-2node` (armhf): a node that waits a long time for its only peer. The test uses little CPU
//! for most of that time.

use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::walkthrough::{Walkthrough, etcd_version};
use std::time::Duration;

const CONTROLLERS: Walkthrough = Walkthrough {
    recipe: "pi-2node",
    nodes: &[
        ("controller-0", "192.168.1.20"),
        ("controller-1", "192.168.1.40"),
    ],
    programs: "/usr/local/bin",
    endpoint: "https://192.168.1.20:2379",
    files: [
        "/etc/etcd/ca.pem",
        "/etc/etcd/kubernetes.pem",
        "/etc/etcd/kubernetes-key.pem",
    ],
};

/// Two 32-bit Pis under realistic boot conditions: the clock is at 1970, there is no time server,
/// and the second Pi is powered on after default service timeouts would have expired.
#[test]
fn two_pis_form_a_cluster_in_1970_despite_a_late_peer() {
    let _turn = boot_slots::cluster(2);
    let (dir, out) = (scratch(), scratch());
    let recipe = CONTROLLERS.open(dir.path(), |text| text);
    let options = [
        "--clock",
        "1970-01-01T00:00:00",
        "--powered-off",
        "controller-1",
    ];
    let mut cluster = Cluster::start_in(dir.path(), &recipe, out.path(), &options);
    cluster.wait("controller-0 waits for its peer", 600, |nodes| {
        nodes
            .get("controller-0")
            .is_some_and(|node| node.report.contains("etcd=activating"))
    });
    // Wait longer than systemd's default start timeout of 90 s.
    std::thread::sleep(Duration::from_secs(100));
    assert!(!cluster.node("controller-0").is_healthy());
    cluster.command("start controller-1");
    let mut console = CONTROLLERS.verify(&mut cluster);
    let etcdctl = "etcdctl --command-timeout=60s";
    assert_eq!(
        console.run(&format!("{etcdctl} get outside --print-value-only")),
        "two"
    );
    let line = console.run("tr '\\0' '\\n' </proc/$(systemctl show -P MainPID etcd)/environ");
    assert!(
        line.lines().any(|line| line == "ETCD_UNSUPPORTED_ARCH=arm"),
        "{line}"
    );
    assert_eq!(console.run("uname -m"), "armv7l");
    let version = cluster.read_page("controller-0", "/version");
    let expected = format!("\"etcdserver\":\"{}\"", etcd_version("pi-2node"));
    assert!(version.contains(&expected), "{version}");
    cluster.quit();
}
