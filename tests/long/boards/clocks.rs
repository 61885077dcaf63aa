//! Nodes without a hardware clock or time server. Each one starts at the issue time of its
//! certificates, however old they are.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must, must_fail, must_within, run, scratch};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];

#[test]
fn rotates_the_ca_with_clocks_at_1970_and_2099() {
    let _turn = boot_slots::cluster(3);
    let (dir, work) = (scratch(), scratch());
    let recipe = recipe_copy(&dir.path().join("recipe"), "vm-3node");
    let out = dir.path().join("out");
    let operate = |command: &str, words: &[&str]| {
        let mut operate = imgbuild();
        operate.arg(command).arg(&recipe).args(words);
        operate.arg("--out").arg(&out);
        operate
    };
    // Backdate the certificates by about half a year.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let then = now.as_secs() - 200 * 86_400;
    let lock = recipe.with_extension("lock");
    let text = fs_err::read_to_string(&lock).unwrap();
    let older = format!("\ncertificates = {then}\nepoch");
    fs_err::write(&lock, text.replacen("\nepoch", &older, 1)).unwrap();
    let start = |clock: &str, healthy: &[&str]| {
        let options = ["--memory", "256", "--disk-size", "1G", "--clock", clock];
        let mut cluster = Cluster::start_in(work.path(), &recipe, &out, &options);
        cluster.wait_healthy(healthy, 900);
        cluster
    };
    // Ignore the exit code, which is non-zero when the cluster needs attention.
    let status = || {
        let output = run(&mut operate("status", &["--json"])).stdout;
        String::from_utf8(output).unwrap()
    };

    let mut cluster = start("1970-01-01T00:00:00", &NODES);
    cluster.put("etcd-0", "before", "the exchange");
    assert_says(&status(), &["the clock of etcd-0"]);
    cluster.command("kill etcd-2");
    let error = must_fail(&mut operate("renew", &["--keys", "--ca"]), 9);
    assert_says(&error, &["etcd-2 cannot be reached"]);
    cluster.quit();

    // All nodes lose power mid-rotation. The node that was off has none of the new certificates,
    // and by its clock the others' only become valid in half a year.
    let mut cluster = start("2099-12-31T00:00:00", &NODES[..2]);
    let late = "days behind, so it considers the other members' certificates not yet valid";
    assert_says(&status(), &["the clock of etcd-2", late]);
    // Until etcd-2 has its certificates, failing handshakes keep every emulated processor busy.
    let mut renew = operate("renew", &["--keys", "--ca"]);
    must_within(&mut renew, Duration::from_hours(1));
    cluster.wait_healthy(&NODES, 120);
    cluster.quit();

    let mut cluster = start("1970-01-01T00:00:00", &NODES);
    must(&mut operate("renew", &["--ca", "--finish"]));
    cluster.wait_healthy(&NODES, 120);
    for node in NODES {
        assert_eq!(cluster.get(node, "before").as_deref(), Some("the exchange"));
    }
    assert!(!status().contains(late), "clocks are still behind");
    cluster.quit();
}
