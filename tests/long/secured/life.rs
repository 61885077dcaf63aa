//! Runs every operation on a three-member cluster with all features enabled.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{assert_says, own_recipe, replace_in};
use crate::support::fixtures::release_key::trust_new_key;
use crate::support::fixtures::relock::{Inputs, OLDER};
use crate::support::nodes::first_year::done;
use crate::support::servers::http::Server;
use crate::support::vm::boot_slots;
use crate::support::vm::secured_node::{PRIVATE, SEALING, SecuredNode, secrets_on};
use crate::support::{imgbuild, must, must_within, run, scratch};
use imgbuild_lab::disk::working_copy;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];

#[test]
fn survives_renew_upgrade_deploy_replace_and_update() {
    let _turn = boot_slots::cluster(3);
    let dir = scratch();
    let recipe = own_recipe(dir.path(), "secured");
    let key = trust_new_key(&recipe);
    must(
        Command::new("ssh-keygen")
            .args(["-q", "-t", "ed25519", "-N", "", "-f"])
            .arg(dir.path().join("login")),
    );
    let login = fs_err::read_to_string(dir.path().join("login.pub")).unwrap();
    let inputs = Inputs::new(dir.path(), &recipe);
    let in_var = "[[file]]\npath = \"/var/lib/app/version\"\ncontent = \"first\"\n";
    replace_in(
        &recipe,
        "[access]\n",
        &format!("{in_var}\n[access]\nssh_keys = [{:?}]\n", login.trim()),
    );
    replace_in(
        &recipe,
        "\"build\"\nversion = \"3.6\"",
        &format!("\"release\"\nversion = \"{OLDER}\""),
    );
    must(inputs.add_to(imgbuild().arg("lock").arg(&recipe)));
    let options = [
        "--memory",
        "512",
        "--etcd-mirror",
        inputs.releases.to_str().unwrap(),
    ];
    let mut nodes = SecuredNode::start_in(dir, recipe.clone(), imgbuild(), &options);
    nodes.fill();
    nodes.cluster.wait_healthy(&NODES, 900);

    must(&mut nodes.imgbuild("renew --keys"));
    // Three boots in a row, each of which can take seven minutes on a busy host.
    must_within(
        inputs.add_to(&mut nodes.imgbuild("upgrade 3.6.18")),
        Duration::from_hours(1),
    );
    for node in NODES {
        assert_says(&nodes.cluster.read_page(node, "/version"), &["\"3.6.18\""]);
    }
    replace(&mut nodes, "etcd-2");

    replace_in(
        &recipe,
        "[access]\n",
        "[kernel]\nargs = [\"newer\"]\n\n[access]\n",
    );
    replace_in(&recipe, "\"first\"", "\"second\"");
    let version = || ssh(&nodes, "etcd-0", &["cat /var/lib/app/version"]);
    assert_eq!(
        done(&mut nodes.imgbuild("deploy --node etcd-0"))["effect"],
        "restart"
    );
    assert!(ssh(&nodes, "etcd-0", &["cat /proc/cmdline"]).contains(" newer "));
    assert_eq!(version(), "second");
    must(&mut nodes.imgbuild("deploy --node etcd-0 --rollback"));
    assert_eq!(version(), "first");
    assert!(!ssh(&nodes, "etcd-0", &["cat /proc/cmdline"]).contains(" newer "));
    pull(&nodes, "etcd-1", &key);

    nodes.cluster.wait_healthy(&NODES, 300);
    let status = nodes.status();
    for (at, node) in NODES.into_iter().enumerate() {
        assert_eq!(nodes.cluster.get(node, "private").as_deref(), Some(PRIVATE));
        assert_eq!(status["nodes"][at]["secure_boot"], "own", "{status}");
        assert_eq!(status["nodes"][at]["encrypt"], "tpm2", "{status}");
        assert_eq!(secrets_on(&nodes.cluster.disk(node)), [0; 0]);
    }
    assert_eq!(nodes.cluster.console("etcd-0").matches(SEALING).count(), 1);
    nodes.cluster.quit();
}

#[track_caller]
/// Gives the node a new disk and replaces it as a member.
fn replace(nodes: &mut SecuredNode, node: &str) {
    nodes.cluster.ask_lab(&["power-off", node]);
    must(&mut nodes.imgbuild(&format!("build --node {node}")));
    let disk = nodes.cluster.disk(node);
    fs_err::remove_file(&disk).unwrap();
    working_copy(&nodes.path(&format!("out/{node}.img")), &disk, 1 << 30).unwrap();
    let before = nodes.cluster.console(node).len();
    nodes.cluster.ask_lab(&["start", node]);
    nodes
        .cluster
        .await_console(node, before, "imgbuild: node=", 900);
    must(&mut nodes.imgbuild(&format!("member replace {node}")));
    nodes.cluster.wait_healthy(&NODES, 600);
}

/// Makes the node fetch a release that was signed without the cluster secret. The lab network is
/// isolated, so the web server is tunnelled through ssh.
fn pull(nodes: &SecuredNode, node: &str, key: &Path) {
    nodes.shell(&format!(
        "mkdir ci; cp secured.toml secured.lock ci
         imgbuild secret boot-key secured.toml --out ci/boot.key
         imgbuild release ci/secured.toml --boot-key ci/boot.key --sign-key {} --compression raw --out release",
        key.display()
    ));
    let url = Server::start(&nodes.path("release")).url("");
    let tunnel = format!(
        "8000:{}",
        url.trim_start_matches("http://").trim_end_matches('/')
    );
    let printed = ssh(
        nodes,
        node,
        &["-R", &tunnel, "/usr/local/lib/imgbuild/update look 10"],
    );
    assert_says(&printed, &["restarting into release"]);
    let deadline = Deadline::after_secs(900);
    let report = format!("imgbuild/updates/node/{node}");
    while !nodes
        .cluster
        .get("etcd-0", &report)
        .unwrap()
        .contains("running release")
    {
        assert!(!deadline.has_passed(), "{node} has not kept the release");
        std::thread::sleep(Duration::from_secs(5));
    }
    assert!(ssh(nodes, node, &["cat /proc/cmdline"]).contains(" newer "));
}

/// Runs a command over ssh and returns its stdout. Ignores the exit status, since a reboot may drop
/// the connection.
#[track_caller]
fn ssh(nodes: &SecuredNode, node: &str, words: &[&str]) -> String {
    let port = nodes.cluster.node(node).ssh_port.unwrap().to_string();
    let mut ssh = Command::new("ssh");
    ssh.current_dir(&nodes.dir)
        .args(["-F", "none", "-i", "login", "-p", &port]);
    ssh.args([
        "-oServerAliveInterval=15",
        "-oUserKnownHostsFile=out/admin/ssh_known_hosts",
        &format!("-oHostKeyAlias={node}"),
    ]);
    let output = run(ssh.arg("root@127.0.0.1").args(words));
    assert!(!output.stdout.is_empty(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}
