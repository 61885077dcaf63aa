//! Changes, renews and restores a booted node, with interruptions.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::nodes::first_year::{Year, done, etcd_started};
use crate::support::program::paused::Halted;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::{boot_slots, live_changes};
use crate::support::{imgbuild, must, must_fail, scratch};
use std::process::Command;

const NODE: &str = "etcd-0";

fn host_key(cluster: &Cluster) -> String {
    let port = cluster.node(NODE).ssh_port.unwrap().to_string();
    let scan = ["-T", "120", "-t", "ed25519", "-p", &port, "127.0.0.1"];
    let found = must(Command::new("ssh-keyscan").args(scan));
    let (_, key) = found.split_once(" ssh-ed25519 ").unwrap();
    key.trim().to_owned()
}

#[test]
fn data_survives_live_changes_renewals_and_a_restore() {
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let mut cluster = live_changes::start(&recipe, out.path());
    cluster.wait_healthy(&[NODE], 900);
    cluster.put(NODE, "kept", "through everything");

    let year = Year::new(&recipe, out.path());
    let deploy = || year.command("imgbuild deploy vm-3node");

    // Files and units change while the node runs. The reboot of a later rollback finds them the same.
    let connect = |cluster: &Cluster| Console::connect(&cluster.console_socket(NODE), 120);
    live_changes::assert_applied(&recipe, &mut deploy(), &mut connect(&cluster));
    let files = live_changes::FILES;
    connect(&cluster).run(&format!("{files} >/var/files"));
    live_changes::assert_crash_loop_rolls_back(&recipe, &mut deploy());
    cluster.wait_healthy(&[NODE], 300);
    connect(&cluster).run(&format!("{files} -c /var/files"));
    let text = fs_err::read_to_string(&recipe).unwrap();

    // etcd serves renewed certificates without restarting.
    let before = etcd_started(&cluster, NODE);
    let old = cluster.served_until(NODE);
    let node = done(&mut year.command("imgbuild renew vm-3node"));
    assert_eq!(node["effect"], "certificates");
    assert!(node["size"].as_u64().unwrap() <= 64 << 10, "{node}");
    assert_ne!(cluster.served_until(NODE), old);
    assert_eq!(etcd_started(&cluster, NODE), before);
    assert_eq!(done(&mut deploy())["effect"], "nothing");

    // After a key renewal, the SSH server presents its new host key immediately.
    let old = host_key(&cluster);
    let node = done(year.command("imgbuild renew vm-3node").arg("--keys"));
    assert_eq!(node["effect"], "certificates");
    assert_ne!(host_key(&cluster), old);
    assert_eq!(etcd_started(&cluster, NODE), before);

    // Changing an etcd setting restarts only etcd.
    let text = text.replacen("[etcd]\n", "[etcd]\nquota = \"1G\"\n", 1);
    fs_err::write(&recipe, &text).unwrap();
    // Send Ctrl-C just as the node gets its new files, then kill -9 a deploy while a second one is
    // attempted.
    let begins = "restarting etcd on etcd-0";
    let output = Halted::when(deploy().arg("--yes"), begins, 300).end("INT");
    assert_says(
        &output,
        &[
            "interrupted: etcd-0 is running its new generation on trial",
            "To resume: `",
        ],
    );
    let halted = Halted::when(deploy().arg("--yes"), begins, 0);
    let error = must_fail(deploy().arg("--yes"), 9);
    assert_says(&error, &["another imgbuild process is changing this node"]);
    halted.end("KILL");
    let done_again = done(deploy().arg("--yes"));
    assert_ne!(done_again["effect"], "nothing", "{done_again}");
    let metrics = cluster.read_page(NODE, "/metrics");
    assert_says(
        &metrics,
        &["\netcd_server_quota_backend_bytes 1.073741824e+09\n"],
    );
    assert_eq!(done(&mut deploy())["effect"], "nothing");

    must(
        year.command("imgbuild defrag vm-3node --compact")
            .arg("--yes"),
    );

    // Restore the cluster from a snapshot.
    let key_file = dir.path().join("snapshots.key");
    must(Command::new("age-keygen").arg("-o").arg(&key_file));
    let key = must(Command::new("age-keygen").arg("-y").arg(&key_file));
    let mut snapshot = year.command("imgbuild snapshot vm-3node first-day.db");
    must(snapshot.args(["--recipient", key.trim()]));
    cluster.put(NODE, "later", "lost");
    let mut real = year.command("imgbuild restore vm-3node first-day.db --confirm vm-3node");
    let refusal = must_fail(real.arg("--identity").arg(&key_file), 2);
    assert_says(&refusal, &["--confirm vm-3node-run"]);
    let mut restore = imgbuild();
    restore
        .arg("restore")
        .arg(&recipe)
        .arg(dir.path().join("first-day.db"));
    restore
        .args(["--confirm", "vm-3node-run", "--out"])
        .arg(out.path());
    assert_says(&must_fail(&mut restore, 2), &["--identity FILE"]);
    must(restore.arg("--identity").arg(&key_file));
    cluster.wait_healthy(&[NODE], 120);
    let kept = cluster.get(NODE, "kept");
    assert_eq!(kept.as_deref(), Some("through everything"));
    assert_eq!(cluster.get(NODE, "later"), None);
    cluster.quit();
}
