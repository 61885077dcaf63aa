//! Follows docs/backup.md on three nodes in namespaces.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, recipe_copy, replace_in};
use crate::support::nodes::namespaces::Machines;
use crate::support::{build, imgbuild, must, must_fail, run, scratch, tool};
use std::path::Path;

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];

#[test]
fn documented_recovery_steps_work() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let key = new_ssh_key(dir.path(), "key");
    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    let access = format!("[access]\nssh_keys = ['{}']\n", public.trim());
    replace_in(&recipe, "[access]\n", &access);
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, NODES.len());

    // A snapshot that exists only on a node.
    let script = "export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s; \
                  etcdctl put state old && etcdctl snapshot save /var/old.db && etcdctl put state new";
    must(&mut nodes.shell("etcd-0", "root", script));
    let old = dir.path().join("old.db");
    let copy = run(nodes
        .imgbuild("ssh etcd-0")
        .args(["--", "-i", &key, "cat", "/var/old.db"]));
    assert!(
        copy.status.success(),
        "{}",
        String::from_utf8_lossy(&copy.stderr)
    );
    fs_err::write(&old, copy.stdout).unwrap();

    // One member and admin/ are enough to save the data.
    for node in &NODES[1..] {
        must(&mut nodes.shell(node, "root", "systemctl stop etcd.service"));
    }
    let (secret, hidden) = (recipe.with_extension("secret"), dir.path().join("hidden"));
    let rescue = dir.path().join("rescue.db");
    fs_err::rename(&secret, &hidden).unwrap();
    must(
        nodes
            .imgbuild("snapshot")
            .arg(&rescue)
            .arg("--admin")
            .arg(nodes.admin()),
    );
    fs_err::rename(&hidden, &secret).unwrap();

    for (snapshot, expected) in [(old, "old"), (rescue, "new")] {
        must(nodes.imgbuild("restore --confirm vm-3node").arg(snapshot));
        assert_eq!(state(&nodes), expected);
    }

    install_expired_certificates(&nodes, &dir.path().join("expired"));
    let error = must_fail(&mut nodes.imgbuild("snapshot unused.db"), 9);
    assert_says(&error, &["no member responds", "certificate expired on"]);
    // The members' open connections have outlived their certificates. After a restart there is no
    // quorum, so etcd does not even present its certificate.
    for node in NODES {
        let restart = "systemctl stop etcd.service && systemctl --no-block start etcd.service";
        must(&mut nodes.shell(node, "root", restart));
    }
    let error = must_fail(&mut nodes.imgbuild("snapshot unused.db"), 9);
    assert_says(&error, &["no member responds", "imgbuild status"]);
    must(&mut nodes.imgbuild("renew"));
    nodes.wait();
    assert_eq!(state(&nodes), "new");
}

fn state(nodes: &Machines) -> String {
    let get = "etcdctl --dial-timeout=30s --command-timeout=30s get --print-value-only state";
    must(&mut nodes.shell("etcd-1", "root", get))
        .trim()
        .to_owned()
}

/// The certificates expired yesterday.
fn install_expired_certificates(nodes: &Machines, dir: &Path) {
    let recipe = recipe_copy(dir, "vm-3node");
    replace_in(&recipe, "[access]\n", "[pki]\nleaf_days = 1\n[access]\n");
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let issued = format!("\ncertificates = {}\nepoch = ", now - 2 * 86_400);
    replace_in(&recipe.with_extension("lock"), "\nepoch = ", &issued);
    for node in NODES {
        let mut layer = imgbuild();
        layer
            .arg("node-layer")
            .arg(&recipe)
            .args([node, "--allow-expired", "--out"]);
        let layer = must(layer.arg(dir.join(node)));
        for name in ["server", "peer", "healthcheck-client"] {
            let path = format!("etc/kubernetes/pki/etcd/{name}.crt");
            let certificate = tool("unsquashfs", &["-cat", layer.trim(), &path]);
            fs_err::write(nodes.root(node).join(&path), certificate).unwrap();
        }
    }
}
