//! Operates nodes built by a released version with the current one. The tests compile the released
//! version, so they need this repository's git history.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::inputs::first_nodes;
use crate::support::fixtures::released_version::Older;
use crate::support::nodes::first_year::{Year, done, etcd_started};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::secured_node::{SecuredNode, add_shell};
use crate::support::{imgbuild, must, must_fail, scratch};
use std::process::Command;

const NODE: &str = "etcd-0";

#[test]
fn renews_and_deploys_a_node_built_by_1830d8f() {
    renew_deploy_and_roll_back("1830d8f");
}

#[test]
fn renews_and_deploys_a_node_built_by_2e30602() {
    renew_deploy_and_roll_back("2e30602");
}

fn renew_deploy_and_roll_back(commit: &str) {
    let _turn = boot_slots::machine();
    let older = Older::compile(commit);
    let (dir, out, work) = (scratch(), scratch(), scratch());
    let recipe = older.recipe_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
    // Leave space for two copies of the member's data.
    let options = ["--memory", "256", "--disk-size", "1G"];
    // Stop the cluster by dropping it, since `quit` expects the current version's messages.
    let mut cluster = Cluster::start_by(
        older.imgbuild(),
        work.path(),
        recipe.to_str().unwrap(),
        out.path(),
        &options,
    );
    cluster.wait_healthy(&[NODE], 1800);
    cluster.put(NODE, "kept", "through everything");

    let year = Year::new(&recipe, out.path());
    must(&mut year.command("imgbuild status vm-3node"));
    let look = || done(&mut year.command("imgbuild deploy vm-3node --dry-run"));
    assert_eq!(look()["effect"], "restart");

    // Renew only the certificates, twice. The system is unchanged and etcd keeps running.
    let renew = |cluster: &Cluster| {
        let (started, old) = (etcd_started(cluster, NODE), cluster.served_until(NODE));
        let node = done(&mut year.command("imgbuild renew vm-3node"));
        assert_eq!(node["effect"], "certificates", "{node}");
        assert!(node["size"].as_u64().unwrap() <= 64 << 10, "{node}");
        assert_eq!(etcd_started(cluster, NODE), started);
        let new = cluster.served_until(NODE);
        assert_ne!(new, old);
        new
    };
    renew(&cluster);
    let renewed = renew(&cluster);
    assert_eq!(look()["effect"], "restart", "the system is the old one");
    cluster.command("restart etcd-0");
    cluster.wait("the node is off", 300, |nodes| !nodes[NODE].is_healthy());
    cluster.wait_healthy(&[NODE], 900);
    assert_eq!(cluster.served_until(NODE), renewed);

    // Now deploy the whole system.
    let node = done(year.command("imgbuild deploy vm-3node").arg("--yes"));
    assert_eq!(node["effect"], "restart", "{node}");
    assert_eq!(look()["effect"], "nothing");
    must(&mut year.command("imgbuild status vm-3node"));
    assert_eq!(cluster.served_until(NODE), renewed);
    renew(&cluster);
    assert_eq!(look()["effect"], "nothing");

    // Roll back to the system built by the released version.
    let back = done(
        year.command("imgbuild deploy vm-3node --rollback")
            .arg("--yes"),
    );
    assert_eq!(back["effect"], "restart", "{back}");
    let kept = cluster.get(NODE, "kept");
    assert_eq!(kept.as_deref(), Some("through everything"));
}

/// The signed command line has one root hash per shared layer, and 2e30602 had one fewer layer.
#[test]
fn signed_node_from_2e30602_gains_the_modules_layer_and_rolls_back() {
    let _turn = boot_slots::machine();
    let older = Older::compile("2e30602");
    let dir = scratch();
    let recipe = older.recipe_copy(&dir.path().join("recipes"), "secure-3node");
    add_shell(&recipe, |text| first_nodes(&text, 1).to_owned());
    let mut node = SecuredNode::start_in(dir, recipe, older.imgbuild(), &[]);
    node.fill();

    let deployed = done(&mut node.imgbuild("deploy --yes"));
    let changes = deployed["changes"].as_array().unwrap();
    assert!(changes.contains(&"kernel modules".into()), "{deployed}");
    let status = node.status();
    assert_eq!(status["nodes"][0]["secure_boot"], "own", "{status}");
    node.assert_data_kept();

    let back = done(&mut node.imgbuild("deploy --yes --rollback"));
    assert_eq!(back["changes"][0], "back to generation 0", "{back}");
    node.assert_data_kept();
}

/// An old release verifies as intact, and differences caused by later imgbuild changes are not
/// reported as tampering.
#[test]
fn verifies_a_release_built_by_1830d8f() {
    verify_release("1830d8f");
}

#[test]
fn verifies_release_built_by_2e30602() {
    verify_release("2e30602");
}

fn verify_release(commit: &str) {
    let older = Older::compile(commit);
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
    assert_says(
        &output,
        &["its files are unchanged since publication", "0.1.0"],
    );
}
