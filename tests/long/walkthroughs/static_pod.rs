//! Runs etcd as a static pod, including routine maintenance.

use crate::support::fixtures::inputs::reference;
use crate::support::nodes::first_year::{Year, done};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::static_pod::{POD, check_pod};
use crate::support::{imgbuild, must, scratch};

/// The etcd container comes back with its data after a reboot.
#[test]
fn etcd_runs_as_a_static_pod() {
    let _turn = boot_slots::machine();
    reference();
    let (dir, out) = (scratch(), scratch());
    let recipe = POD.open(dir.path(), |text| text);
    let options = ["--memory", "256"];
    let mut cluster = Cluster::start_in(dir.path(), &recipe, out.path(), &options);
    let mut console = POD.verify(&mut cluster);
    check_pod(&mut console);
    // The images are used in place, without being pulled or copied.
    let images = console.run("podman images --format '{{.Repository}}:{{.Tag}} {{.ReadOnly}}'");
    let mut images: Vec<&str> = images.lines().collect();
    images.sort_unstable();
    assert_eq!(
        images,
        ["localhost/etcd:3.6.18 true", "localhost/pause:1 true"]
    );
    let log = console.run("journalctl --boot --identifier=etcd --output=cat --no-pager");
    assert!(log.contains("ready to serve client requests"), "{log}");
    let unit = "systemd-analyze verify --man=no --recursive-errors=no \
                /run/systemd/generator/etcd.service 2>&1";
    assert_eq!(console.run(unit), "");
    // 256 MB of memory is enough, with a quarter to spare.
    let memory = console.run(
        "while read -r key value _; do if [ $key = MemAvailable: ]; then echo $value; fi; \
         done </proc/meminfo",
    );
    assert!(memory.parse::<u32>().unwrap() > 64 << 10, "{memory} KiB");

    let node = POD.nodes[0].0;
    let before = cluster.console(node).len();
    console.type_line("systemctl reboot");
    cluster.await_console(node, before, "imgbuild: booting from", 300);
    drop(console);
    cluster.await_console(node, before, "state=running", 600);
    cluster.wait_healthy(&[node], 300);
    assert_eq!(cluster.get(node, "outside").as_deref(), Some("two"));
    let bad = ["imgbuild-err:", "imgbuild-failed:", "CANNOT START"];
    let shown = cluster.console(node);
    assert!(!bad.iter().any(|bad| shown.contains(bad)), "{shown}");
    cluster.quit();
}

/// Renews certificates while the pod is running, then changes a setting, which reboots the node.
#[test]
fn pod_gets_new_certificates_and_settings() {
    let _turn = boot_slots::machine();
    reference();
    let (dir, out) = (scratch(), scratch());
    let recipe = POD.open(dir.path(), |text| {
        text.replace("[access]\n", "[access]\ndeploy = true\n")
    });
    must(imgbuild().arg("lock").arg(&recipe));
    let options = ["--memory", "256", "--disk-size", "1G"];
    let mut cluster = Cluster::start_in(dir.path(), &recipe, out.path(), &options);
    let node = POD.nodes[0].0;
    let mut console = POD.verify(&mut cluster);
    check_pod(&mut console);
    let limits = console.run(
        "cat /proc/$(podman inspect --format '{{.State.Pid}}' etcd-etcd)/environ | tr '\\0' ' '",
    );
    assert!(limits.contains("ETCD_MAX_WALS=1 "), "{limits}");

    let year = Year::new(&recipe, out.path());
    let old = cluster.served_until(node);
    let renewed = done(&mut year.command("imgbuild renew vm-3node"));
    assert_eq!(renewed["effect"], "certificates");
    assert_ne!(cluster.served_until(node), old);
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = text.replacen("[etcd]\n", "[etcd]\nquota = \"1G\"\n", 1);
    fs_err::write(&recipe, &text).unwrap();
    // The manifest has changed, and podman only plays it at boot.
    let deployed = done(year.command("imgbuild deploy vm-3node").arg("--yes"));
    assert_eq!(deployed["effect"], "restart");
    drop(console);
    let mut console = POD.verify(&mut cluster);
    check_pod(&mut console);
    let metrics = cluster.read_page(node, "/metrics");
    assert!(metrics.contains("\netcd_server_quota_backend_bytes 1.073741824e+09\n"));
    let history = console.run(&POD.etcdctl("get outside --write-out=fields"));
    assert!(
        history.contains("\"Version\" : 2"),
        "the data was lost: {history}"
    );
    cluster.quit();
}
