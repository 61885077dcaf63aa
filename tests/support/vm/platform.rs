//! Boots clusters on the platform VMs that `imgbuild run --machine` emulates.

use crate::support::fixtures::inputs::{first_nodes, recipe_copy};
use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use imgbuild_base::Arch;
use imgbuild_lab::Profile;
use imgbuild_lab::hardware::Screen;
use imgbuild_lab::switch::Reach;

/// The node names used by most of these clusters.
pub const NODES: [&str; 2] = ["etcd-0", "etcd-1"];

/// Asserts that a cluster forms on a platform. One node proves its drivers, but a network with rules needs two.
pub fn forms_a_cluster(machine: &str) {
    let (dir, profile) = (scratch(), profile(machine));
    let is_plain = profile.network.reach == Reach::Flat && profile.network.mtu.is_none();
    let nodes = if is_plain { &NODES[..1] } else { &NODES };
    let name = match profile.hardware.board.arch() {
        Arch::Amd64 => "vm-3node",
        _ => "vm-1node-arm64",
    };
    let recipe = recipe_copy(dir.path(), name);
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, nodes.len())).unwrap();
    recipe_forms_a_cluster(machine, recipe.to_str().unwrap(), nodes);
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
    cluster.wait_healthy(nodes, 1800);
    for node in nodes {
        let console = cluster.console(node);
        // A successful retry could mask a failed first boot.
        assert!(!console.contains("CANNOT START"), "{node}:\n{console}");
    }
    cluster.put(nodes[0], "key", machine);
    let last = nodes[nodes.len() - 1];
    assert_eq!(cluster.get(last, "key").as_deref(), Some(machine));
    if profile(machine).hardware.screen != Screen::None {
        cluster.assert_screen(last, &[last, "Addresses", "Certificates"]);
    }
    cluster.quit();
}
