//! Clients of running nodes keep working while certificates are renewed and the CA is rotated.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::tools::kube_apiserver::ApiServer;
use crate::support::{build, must, run, scratch, tool};
use std::path::{Path, PathBuf};

#[test]
fn kubernetes_keeps_working_during_renewal_and_ca_rotation() {
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipe"), "vm-3node");
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 3);
    let admin = nodes.admin();
    let mut kubernetes = ApiServer::start(nodes.inside(), &nodes.endpoints(), &admin);
    kubernetes.stores("before");

    let renewed = must(nodes.imgbuild("renew").arg("--json"));
    let copies = message(&renewed)["data"]["copies"].to_string();
    assert_says(
        &copies,
        &["apiserver-etcd-client.crt", "prometheus/alerts.yml"],
    );
    kubernetes.copy(&admin);
    kubernetes.stores("renewed");

    let old = copy(&admin, "old");
    let printed = must(&mut nodes.imgbuild("renew --keys --ca"));
    assert_says(
        &printed,
        &["kubeadm/pki/apiserver-etcd-client.crt", "--ca --switch"],
    );
    let status = must(&mut nodes.imgbuild("status"));
    assert_says(
        &status,
        &["the CA is being replaced", "kubeadm/pki/etcd/ca.crt"],
    );
    // No client has the new files yet.
    assert!(is_served(&nodes, &old));
    kubernetes.stores("introduced");

    let new = copy(&admin, "new");
    kubernetes.copy(&new);
    kubernetes.restart();
    kubernetes.stores("copied");
    must(&mut nodes.imgbuild("renew --ca --switch"));
    assert!(is_served(&nodes, &new) && !is_served(&nodes, &old));
    kubernetes.stores("switched");
    must(&mut nodes.imgbuild("renew --ca --finish"));
    kubernetes.stores("finished");
    assert!(is_served(&nodes, &new) && is_served(&nodes, &admin));
}

/// Copies the admin bundle, as if distributing it to clients at this point.
fn copy(admin: &Path, name: &str) -> PathBuf {
    let to = admin.with_file_name(name);
    let paths = [admin, &to].map(|path| path.to_str().unwrap());
    tool("cp", &["-r", paths[0], paths[1]]);
    to
}

/// Whether a client using the files in `admin` gets a healthy response.
fn is_served(nodes: &Machines, admin: &Path) -> bool {
    let output = run(&mut nodes.curl(0, admin, "/health"));
    String::from_utf8_lossy(&output.stdout).contains(r#""health":"true""#)
}
