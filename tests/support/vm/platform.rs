//! Boots clusters on the platform VMs that `imgbuild run --machine` emulates.

use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{scratch, variant};
use imgbuild_base::Arch;
use imgbuild_lab::Profile;
use imgbuild_lab::hardware::Screen;
use std::path::Path;

/// The node names used by most of these clusters.
pub const NODES: [&str; 2] = ["etcd-0", "etcd-1"];

/// Asserts that two nodes form a cluster on a platform.
pub fn forms_a_cluster(machine: &str) {
    let dir = scratch();
    let recipe = recipe(profile(machine), dir.path());
    recipe_forms_a_cluster(machine, recipe.to_str().unwrap(), &NODES);
}

fn profile(machine: &str) -> &'static Profile {
    Profile::named(machine).unwrap_or_else(|| panic!("no machine {machine}"))
}

/// Asserts that the nodes form a cluster on a platform, store a written key, and show their status
/// on screen.
pub fn recipe_forms_a_cluster(machine: &str, recipe: &str, nodes: &[&str]) {
    let _turn = boot_slots::cluster(nodes.len());
    let out = scratch();
    let mut cluster = Cluster::start(recipe, out.path(), &["--machine", machine]);
    // On a busy host, two arm64 nodes have taken more than 900 s.
    cluster.wait_healthy(nodes, 1800);
    for node in nodes {
        let console = cluster.console(node);
        // A successful retry could mask a failed first boot.
        assert!(!console.contains("CANNOT START"), "{node}:\n{console}");
    }
    cluster.put(nodes[0], "key", machine);
    assert_eq!(cluster.get(nodes[1], "key").as_deref(), Some(machine));
    if profile(machine).hardware.screen != Screen::None {
        cluster.assert_screen(nodes[1], &[nodes[1], "Addresses", "Certificates"]);
    }
    cluster.quit();
}

/// Returns a two-node recipe for the platform's architecture.
fn recipe(profile: &Profile, dir: &Path) -> std::path::PathBuf {
    match profile.hardware.board.arch() {
        Arch::Amd64 => variant(dir, "vm-3node", "vm-2node", |text| {
            crate::support::fixtures::inputs::first_nodes(text, NODES.len()).to_owned()
        }),
        _ => variant(dir, "vm-1node-arm64", "vm-2node-arm64", |text| {
            format!(
                "{text}\n[[node]]\nname = \"{}\"\naddress = \"10.42.0.11\"\n",
                NODES[1]
            )
        }),
    }
}
