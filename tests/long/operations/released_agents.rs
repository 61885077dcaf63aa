//! Deploys to the agent of every released version.

use crate::support::fixtures::inputs::{first_nodes, recipe_copy};
use crate::support::fixtures::released_files::{kept, whole_agent};
use crate::support::nodes::first_year::done;
use crate::support::nodes::namespaces::{Machines, NODES};
use crate::support::{build, extract_layer, on_boot_partition, scratch};
use imgbuild_base::{Epoch, Meta, TreePath};
use imgbuild_formats::squashfs::{self, SquashOptions};
use serde_json::json;
use std::io::Cursor;
use std::path::Path;

/// Makes the image resemble one from a released version, with that version's agent and no modules
/// layer. Nodes in namespaces don't load modules. `tests/long/upgrades` boots images that released
/// versions actually built.
fn make_released(out: &Path, agent: &Path, work: &Path) {
    let layer = extract_layer(out, "20-", work);
    let mut tree = squashfs::read(&fs_err::read(&layer).unwrap()).unwrap();
    tree.put_file(
        TreePath::new("usr/lib/imgbuild/agent").unwrap(),
        Meta::root(0o755, Epoch::ZERO),
        whole_agent(agent),
    );
    let mut bytes = Cursor::new(Vec::new());
    squashfs::write(&tree, &SquashOptions::new(Epoch::ZERO), &mut bytes).unwrap();
    fs_err::write(&layer, bytes.into_inner()).unwrap();

    let image = out.join("etcd-0.img");
    on_boot_partition("mdel", &image, &["::layers/05-*", "::layers/20-*"]);
    on_boot_partition("mcopy", &image, &[layer.to_str().unwrap(), "::layers/"]);
}

#[test]
fn released_agents_accept_an_additional_layer_and_roll_back() {
    for agent in kept("node/agent") {
        eprintln!("{}", agent.display());
        let dir = scratch();
        let recipe = recipe_copy(&dir.path().join("recipe"), "vm-3node");
        let text = fs_err::read_to_string(&recipe).unwrap();
        fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
        let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
        make_released(&out, &agent, dir.path());
        let nodes = Machines::start_flawed(&recipe, &out, &NODES[..1]);

        let node = done(&mut nodes.imgbuild("deploy --yes"));
        assert_eq!(node["effect"], "restart", "{node}");
        let changes = node["changes"].as_array().unwrap();
        assert!(changes.contains(&json!("kernel modules")), "{node}");
        assert!(!changes.contains(&json!("etcd")), "{node}");

        let node = done(&mut nodes.imgbuild("deploy --yes --rollback"));
        assert_eq!(node["changes"], json!(["back to generation 0"]));
        assert_eq!(node["generation"], 2);
    }
}
