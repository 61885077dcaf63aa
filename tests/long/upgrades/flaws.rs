//! Fixes the security flaws of a running cluster built by 2e30602, following the steps in the
//! changelog.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::old_lock::remove_age;
use crate::support::fixtures::released_version::Older;
use crate::support::nodes::client::ClientLimits;
use crate::support::nodes::key_holders::Holder;
use crate::support::nodes::namespaces::Machines;
use crate::support::{must, must_fail, run, scratch};
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

const NODES: [(&str, &str); 4] = [
    ("etcd-0", "10.40.0.10"),
    ("etcd-1", "10.40.0.11"),
    ("etcd-2", "10.40.0.12"),
    ("backup", "10.40.0.20"),
];
const API_SERVER_KEY: &str = "etc/kubernetes/pki/apiserver-etcd-client.key";

/// Runs imgbuild, and returns its warnings.
#[track_caller]
fn warnings(nodes: &Machines, line: &str) -> String {
    let output = run(&mut nodes.imgbuild(line));
    let warnings = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{warnings}");
    warnings
}

/// Kills a deploy as it starts restarting the second member.
fn interrupt_deploy(nodes: &Machines) {
    let mut deploy = nodes.imgbuild("deploy --json");
    let deploy = deploy.stdout(Stdio::null()).stderr(Stdio::piped());
    let mut deploy = deploy.spawn().unwrap();
    let mut events = BufReader::new(deploy.stderr.take().unwrap()).lines();
    let mut restarts = events
        .by_ref()
        .filter(|line| line.as_ref().unwrap().contains("restarting etcd-"));
    assert!(restarts.nth(1).is_some(), "the deploy ended early");
    deploy.kill().unwrap();
    deploy.wait().unwrap();
}

#[test]
fn cluster_built_by_2e30602_is_repaired_without_downtime() {
    let older = Older::compile("2e30602");
    let dir = scratch();
    let recipe = older.recipe_copy(&dir.path().join("recipe"), "backup-4node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let user = "[[etcd.user]]\nname = \"kube-etcd-healthcheck-client\"\n";
    fs_err::write(&recipe, format!("{text}\n{user}")).unwrap();
    let out = dir.path().join("out");
    must(
        older
            .imgbuild()
            .arg("build")
            .arg(&recipe)
            .arg("--out")
            .arg(&out),
    );
    let nodes = Machines::start_flawed(&recipe, &out, &NODES);
    let client = Holder::of("backup", nodes.admin().join("client.key"));
    let open_ports = || {
        NODES[..3]
            .iter()
            .filter(|(_, address)| client.is_accepted_as_peer(&nodes, address))
            .count()
    };
    let flaws = [
        "every user on etcd-0 can read its keys",
        "etcd-2 accepts every client certificate on its peer port",
        "backup holds /etc/kubernetes/pki/apiserver-etcd-client.crt",
    ];
    assert_eq!(open_ports(), 3);
    assert_says(&must_fail(&mut nodes.imgbuild("status"), 9), &flaws);

    // The old system accepts new keys, but not the new host key, so imgbuild must avoid locking
    // itself out.
    let keep = "pki.apiserver_client = true";
    assert_says(
        &warnings(&nodes, "renew --ca"),
        &["backup: `renew` does not renew", keep],
    );
    assert_says(
        &warnings(&nodes, "renew --ca --finish"),
        &["old ssh host key is still in use"],
    );
    assert_says(&must_fail(&mut nodes.imgbuild("status"), 9), &flaws);

    let client = nodes.start_client(&nodes.admin(), ClientLimits::NO_OUTAGE);
    assert_says(
        &warnings(&nodes, "deploy --dry-run"),
        &["backup: this deploy removes", keep],
    );
    interrupt_deploy(&nodes);
    // Old and new members form one cluster. The second one may or may not have been told to reboot.
    nodes.wait_despite_flaws();
    let old_members = open_ports();
    assert!(matches!(old_members, 1 | 2), "{old_members} old members");
    must(&mut nodes.imgbuild("deploy"));
    client.finish();
    assert_eq!(open_ports(), 0);
    assert!(!nodes.root("backup").join(API_SERVER_KEY).exists());
    let status = remove_age(&must(&mut nodes.imgbuild("status")));
    assert!(!status.contains("imgbuild deploy"), "{status}");

    // A member that rolls back is still accepted.
    must(&mut nodes.imgbuild("deploy --rollback --node etcd-2"));
    nodes.wait_despite_flaws();
    assert_eq!(open_ports(), 1);
    assert_says(&must_fail(&mut nodes.imgbuild("status"), 9), &flaws[1..2]);
}
