//! Upgrades from the previous release. The tests compile it, so they need this repository's git history.

use crate::support::fixtures::inputs::{assert_says, first_nodes};
use crate::support::fixtures::released_version::{Older, PREVIOUS_RELEASE};
use crate::support::nodes::client::{Client, ClientLimits};
use crate::support::nodes::containers::{eventually, output};
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must, must_fail, must_within, scratch};
use std::process::Command;
use std::time::Duration;

#[test]
fn three_members_upgrade_and_roll_back() {
    upgrade_under_writes("vm-3node", &["etcd-0", "etcd-1", "etcd-2"]);
}

#[test]
fn raspberry_pi_upgrades_and_rolls_back() {
    upgrade_under_writes("pi-3node", &["pi-0"]);
}

#[test]
fn signed_node_upgrades_and_rolls_back() {
    upgrade_under_writes("secure-3node", &["etcd-0"]);
}

fn upgrade_under_writes(name: &str, nodes: &[&str]) {
    let older = Older::compile(PREVIOUS_RELEASE);
    let _slot = boot_slots::cluster(nodes.len());
    let (dir, out, work) = (scratch(), scratch(), scratch());
    let recipe = older.recipe_copy(dir.path(), name);
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, nodes.len())).unwrap();
    // Stop the cluster by dropping it, since `quit` expects the current version's messages.
    let mut cluster = Cluster::start_by(older.imgbuild(), work.path(), &recipe, out.path(), &[]);
    cluster.wait_healthy(nodes, 1800);
    let create_command = |line: &str| {
        let (mut command, mut words) = (imgbuild(), line.split(' '));
        command
            .args(words.next())
            .arg(&recipe)
            .arg("--out")
            .arg(out.path())
            .args(words);
        command
    };

    let endpoints: Vec<String> = nodes.iter().map(|it| cluster.node(it).endpoint).collect();
    let limits = match nodes.len() {
        // A single member is down while it reboots, under emulation.
        1 => ClientLimits::with_outage(1800),
        _ => ClientLimits::NO_OUTAGE,
    };
    let client = Client::start(cluster.admin(), &endpoints.join(","), limits);
    for (line, pending) in [
        ("renew", "restart"),
        ("deploy --yes --allow-kernel-change", "nothing"),
        ("deploy --yes --allow-kernel-change --rollback", "restart"),
        ("deploy --yes --allow-kernel-change", "nothing"),
    ] {
        // On a busy host, each emulated node takes seven minutes to restart.
        must_within(&mut create_command(line), Duration::from_hours(1));
        for node in nodes {
            let plan = done(&mut create_command(&format!(
                "deploy --dry-run --node {node}"
            )));
            assert_eq!(plan["effect"], pending, "after {line}: {plan}");
        }
        // On a busy host, emulated members lose their leader now and then. The client limits such a pause.
        let mut status = create_command("status");
        eventually("a healthy cluster", || output(&mut status));
    }
    client.finish();
}

/// Differences that later changes to imgbuild cause are not reported as tampering.
#[test]
fn verifies_a_release() {
    let older = Older::compile(PREVIOUS_RELEASE);
    let dir = scratch();
    let (key, public) = (dir.path().join("key"), dir.path().join("key.pub"));
    let mut generate = Command::new("minisign");
    must(
        generate
            .args(["-G", "-W", "-p"])
            .arg(&public)
            .arg("-s")
            .arg(&key),
    );
    let recipe = older.recipe_copy(dir.path(), "vm-1node");
    let release = dir.path().join("release");
    let mut command = older.imgbuild();
    command.arg("release").arg(&recipe).arg("--quiet");
    must(
        command
            .arg("--out")
            .arg(&release)
            .arg("--sign-key")
            .arg(&key),
    );

    let verify = || {
        let mut verify = imgbuild();
        verify.arg("verify").arg(&release).arg("--key").arg(&public);
        verify
    };
    assert_says(&must(&mut verify()), &["signed by the key"]);
    let output = must_fail(verify().arg("--rebuild"), 6);
    assert_says(&output, &["its files are unchanged since publication"]);
}
