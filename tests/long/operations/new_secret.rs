//! Replaces the secret of three members under writes. Steps are interrupted, and resumed from the lock
//! that was committed before them.

use crate::support::fixtures::inputs::{assert_says, small_copy};
use crate::support::nodes::client::ClientLimits;
use crate::support::nodes::key_holders::Holder;
use crate::support::nodes::namespaces::{Machines, NODES};
use crate::support::vm::secured_node::shell_in;
use crate::support::{build, must, must_fail, run, scratch};
use imgbuild_pki::ClusterSecret;
use std::path::Path;
use std::process::Command;

/// Returns the deploy key of the secret in `dir`, as its holder could derive it.
fn derive_deploy_key(dir: &Path) -> Holder {
    let text = fs_err::read_to_string(dir.join("vm-3node.secret")).unwrap();
    let key = imgbuild_cluster::access::deploy_key(&ClusterSecret::parse(&text).unwrap()).unwrap();
    fs_err::write(dir.join("deploy"), key.private().expose()).unwrap();
    shell_in(dir, "chmod 600 deploy");
    Holder::of("etcd-0", dir.join("deploy"))
}

/// Kills the command once it has changed a node's CAs, and cuts that node's power.
fn interrupt_step(nodes: &Machines, line: &str, old_ca: &Path) {
    let read = |node: &str| {
        let pki = nodes.root(node).join("etc/kubernetes/pki/etcd");
        let mut openssl = Command::new("openssl");
        openssl
            .args(["verify", "-CAfile"])
            .arg(old_ca)
            .arg(pki.join("peer.crt"));
        let trusted = fs_err::read_to_string(pki.join("ca.crt")).unwrap();
        (
            run(&mut openssl).status.success(),
            trusted.matches("BEGIN").count(),
        )
    };
    let before = NODES.map(|(node, _)| (node, read(node)));
    let mut child = nodes.imgbuild(line).spawn().unwrap();
    // The remaining nodes take only seconds, so this must not pause.
    let changed = loop {
        let found = before.iter().find(|(node, old)| read(node) != *old);
        assert_eq!(child.try_wait().unwrap(), None, "{line} has ended");
        if let Some((node, _)) = found {
            break *node;
        }
    };
    child.kill().unwrap();
    child.wait().unwrap();
    nodes.cycle_power(changed, "");
    if line.ends_with("--finish") {
        // Two of them have not booted since their certificates were replaced.
        let expected = [
            "trusted by etcd-0, etcd-1, etcd-2:",
            "tolerates the failure of 1",
        ];
        nodes.wait_until(|report| expected.iter().all(|words| report.contains(words)));
        must_fail(&mut nodes.imgbuild("status"), 9);
    } else {
        nodes.wait();
    }
}

#[test]
fn old_secret_opens_nothing_and_no_write_is_lost() {
    let dir = scratch();
    let sh = |script: &str| shell_in(dir.path(), script);
    let recipe = small_copy(&dir.path().join("recipes"), "vm-3node");
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 3);
    sh("imgbuild secret pin vm-3node; cp -a recipes old; cp -a out/admin old");
    let old_deploy = derive_deploy_key(&dir.path().join("old"));
    let old_admin = Holder::of("etcd-0", dir.path().join("old/admin/client.key"));
    let machine_id = || fs_err::read(nodes.root("etcd-0").join("etc/machine-id")).unwrap();
    let id = machine_id();
    let assert_access = |is_expected: bool| {
        for (_, address) in NODES {
            assert_eq!(
                old_deploy.logs_in(&nodes, "root", address).is_some(),
                is_expected
            );
            assert_eq!(
                old_admin.gets(&nodes, &format!("https://{address}:2379/health")),
                is_expected
            );
        }
    };
    assert_access(true);

    let client = nodes.start_client(&nodes.admin(), ClientLimits::NO_OUTAGE);
    sh("imgbuild secret replace vm-3node; rm recipes/*.*.secret");
    // A first step that has reached only one node.
    must(&mut nodes.imgbuild("deploy --reboot --node etcd-1"));
    must(&mut nodes.imgbuild("renew --ca"));
    assert_says(
        &must(&mut nodes.imgbuild("status")),
        &["the secret is being replaced"],
    );
    let early = must_fail(&mut nodes.imgbuild("renew --ca --finish"), 2);
    assert_says(&early, &["have not switched", "--switch"]);
    for step in ["--switch", "--finish"] {
        let line = format!("renew --ca {step}");
        sh("cp recipes/vm-3node.lock committed");
        interrupt_step(&nodes, &line, &dir.path().join("old/admin/ca.crt"));
        sh("cp committed recipes/vm-3node.lock");
        must(&mut nodes.imgbuild(&line));
        // The laptop is lost before the lock was committed.
        sh("cp committed recipes/vm-3node.lock");
        must(&mut nodes.imgbuild(&line));
    }
    client.finish();
    assert_access(false);
    assert_eq!(machine_id(), id);
    assert!(!must(&mut nodes.imgbuild("status")).contains("secret"));
    must(&mut nodes.imgbuild("build"));

    sh("cp old/vm-3node.secret recipes");
    assert_says(
        &must_fail(&mut nodes.imgbuild("deploy"), 7),
        &["was replaced"],
    );
    sh("cp old/vm-3node.lock recipes");
    assert_says(
        &must_fail(&mut nodes.imgbuild("deploy"), 9),
        &["was replaced"],
    );
}
