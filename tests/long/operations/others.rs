//! Deploys to running nodes that are only clients of the cluster, and to nodes without etcd.

use crate::support::fixtures::inputs::{assert_says, recipe_copy, without_etcd};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::{build, extract_boot, must, must_fail, run, scratch};
use serde_json::json;

#[test]
fn client_node_is_deployed_before_the_members() {
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipe"), "backup-4node");
    let third = "[[node]]\nname = \"etcd-2\"\naddress = \"10.40.0.12\"\n\n";
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = text
        .replacen(third, "", 1)
        .replace("etcd-1 etcd-2", "etcd-1");
    fs_err::write(&recipe, &text).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let all = [
        ("etcd-0", "10.40.0.10"),
        ("etcd-1", "10.40.0.11"),
        ("backup", "10.40.0.20"),
    ];
    let nodes = Machines::start_nodes(&recipe, &out, &all);
    let status = must(nodes.imgbuild("status").arg("--json"));
    let status = &message(&status)["data"];
    let running = json!([{ "node": "backup", "state": "running" }]);
    assert_eq!(status["others"], running);
    assert_eq!(status["members"].as_array().unwrap().len(), 2);

    let more = "\n[[file]]\npath = \"/etc/motd\"\ncontent = \"Hello.\\n\"\n";
    fs_err::write(&recipe, format!("{text}{more}")).unwrap();
    let output = run(nodes.imgbuild("deploy --yes").arg("--json"));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    let at = |node: &str| printed.find(&format!("restarting {node}")).unwrap();
    assert!(at("backup") < at("etcd-0").min(at("etcd-1")), "{printed}");
    must(&mut nodes.imgbuild("renew"));

    // Turning a member into a non-member would abandon its data and leave its peer waiting for it.
    let second = "name = \"etcd-1\"\n";
    let text = text.replacen(second, &format!("{second}member = false\n"), 1);
    fs_err::write(&recipe, text).unwrap();
    let error = must_fail(&mut nodes.imgbuild("deploy --dry-run --node etcd-1"), 9);
    assert_says(&error, &["etcd-1 is a member", "remove etcd-1`"]);
}

#[test]
fn builds_and_deploys_nodes_without_etcd() {
    let dir = scratch();
    let recipe = without_etcd(&dir.path().join("recipe"));
    let text = fs_err::read_to_string(&recipe).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let boot = dir.path().join("boot");
    extract_boot(&out.join("ns1.img"), &boot);
    let layers = fs_err::read_dir(boot.join("layers")).unwrap();
    assert_eq!(layers.count(), 3, "base, modules and the node's own");

    let nodes = Machines::start_nodes(&recipe, &out, &[("ns1", "10.40.0.11")]);
    let status = must(nodes.imgbuild("status").arg("--json"));
    let status = &message(&status)["data"];
    let running = json!([{ "node": "ns1", "state": "running" }]);
    assert_eq!(status["others"], running);
    assert_eq!(status["members"], json!([]));
    let shown = must(&mut nodes.imgbuild("status"));
    assert!(!shown.contains("quorum"), "{shown}");

    let more = "\n[[file]]\npath = \"/etc/motd\"\ncontent = \"Hello.\\n\"\n";
    fs_err::write(&recipe, format!("{text}{more}")).unwrap();
    must(&mut nodes.imgbuild("deploy"));
    must(&mut nodes.imgbuild("renew"));
    must(&mut nodes.imgbuild("deploy --rollback"));

    for line in [
        "snapshot data.db",
        "defrag",
        "updates",
        "etcdctl member list",
        "upgrade 3.6.18",
        "member add ns1",
        "restore data.db --confirm plain",
    ] {
        let error = must_fail(&mut nodes.imgbuild(line), 3);
        assert_says(&error, &["plain has no etcd", "`etcd = false`"]);
    }
}
