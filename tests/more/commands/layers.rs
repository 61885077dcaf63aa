//! `deploy` sends only the shared layers that have changed, and copes with nodes that have a different
//! list of layers.

use crate::support::fixtures::inputs::{
    cloned_store, first_nodes, scratch_beside_store, sha256, small_copy,
};
use crate::support::nodes::first_year::done;
use crate::support::nodes::namespaces::Machines;
use crate::support::nodes::systems::Node;
use crate::support::servers::debian_archive::{Archive, now};
use crate::support::{build, extract_layer, imgbuild, must};
use imgbuild_operate::node::NodeState;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

fn one_node(dir: &Path) -> PathBuf {
    let recipe = small_copy(&dir.join("recipe"), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
    recipe
}

fn deploy(nodes: &Machines, options: &str) -> Value {
    done(&mut nodes.imgbuild(&format!("deploy {options}")))
}

#[test]
fn adding_a_package_sends_only_the_new_blocks_of_the_base_layer() {
    let dir = scratch_beside_store();
    let recipe = one_node(dir.path());
    // A recipe with a package or such a file gets all kernel modules, so adding the first one would
    // change the modules layer.
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = format!("{text}\n[[file]]\npath = \"/etc/app.conf\"\ncontent = \"Hello\"\n");
    fs_err::write(&recipe, &text).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 1);

    // The added package is the newest one, so it changes the timestamp of generated files.
    let lock = recipe.with_extension("lock");
    let archive = Archive::of_lock(&dir.path().join("archive"), &lock, "amd64");
    archive.put_new("tcpdump");
    archive.sign(now() - 60, now() + 86_400);
    let text = text.replace("[image]\n", "[image]\npackages = [\"tcpdump\"]\n");
    fs_err::write(&recipe, text).unwrap();
    let mirror = format!("--mirror {}", archive.mirror());
    must(
        imgbuild()
            .arg("lock")
            .arg(&recipe)
            .args(mirror.split(' '))
            .arg("--keyring")
            .arg(archive.keyring()),
    );

    // The deploying machine does not have the layer that the node runs.
    let old = sha256(&extract_layer(&out, "00-base", dir.path()));
    let store = dir.path().join("store");
    cloned_store(&store, |name| name == old);
    let received = || -> u64 {
        let table = must(&mut nodes.shell("etcd-0", "root", "cat /proc/net/dev"));
        let (_, counters) = table.split_once("eth0:").unwrap();
        counters.split_whitespace().next().unwrap().parse().unwrap()
    };
    let before = received();
    let node = deploy(
        &nodes,
        &format!("--yes {mirror} --store {}", store.display()),
    );
    let received = received() - before;
    eprintln!("received {received} bytes: {node}");
    assert_eq!(node["effect"], "restart", "{node}");
    let changes = node["changes"].as_array().unwrap();
    assert!(changes.contains(&json!("operating system")), "{node}");
    for unchanged in ["kernel", "kernel modules", "etcd"] {
        assert!(!changes.contains(&json!(unchanged)), "{node}");
    }
    // The package is almost empty. The network also carries the health checks.
    let size = node["size"].as_u64().unwrap();
    assert!((size..1_500_000).contains(&received), "{received}");
}

/// A release needs a trial boot even if the node already has all of its layers. `node` must be
/// running generation 0.
pub(crate) fn stages_a_release_that_removes_or_reorders_layers(node: &Node<'_>) {
    let state = NodeState::parse(&node.agent("state", b"").unwrap()).unwrap();
    let stage = |prefixes: &[&str]| {
        // Use a time later than any lock, because a node rejects older releases.
        let mut list = format!("time {}\n", u32::MAX);
        for prefix in prefixes {
            let prefix = format!("layers/{prefix}");
            let mut files = state.files.iter();
            let (path, file) = files.find(|(path, _)| path.starts_with(&prefix)).unwrap();
            list += &format!("layer {} {} {path}\n", file.digest, file.size);
        }
        let reply = node.agent("stage", list.as_bytes()).unwrap();
        node.agent("keep 0", b"").unwrap();
        reply
    };
    assert_eq!(stage(&["00", "05", "10"]), "running 0\n");
    assert_eq!(stage(&["00", "05"]), "staged 1\n");
    assert_eq!(stage(&["00", "10", "05"]), "staged 1\n");
}
