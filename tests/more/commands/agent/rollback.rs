//! Rolling back to generation 0 when the number of shared layers has changed.

use super::machine::{Machine, TRIAL, upload};
use crate::support::nodes::sandbox::Sandbox;
use imgbuild_base::Body;
use imgbuild_engine::images::layout::LayerFile;
use imgbuild_engine::images::node_disk::NodeSystem;

const MACHINES: [Machine; 3] = [Machine::Uefi, Machine::Bios, Machine::Pi];

pub(super) fn deploy(node: &Sandbox, system: &NodeSystem, number: u32) {
    let entry = upload(node, system, number).render_boot_entry(number, TRIAL);
    node.call(&format!("try {number}"), &entry);
    node.write("/run/imgbuild/generation", &format!("{number}\n"));
    node.call(&format!("take {number}"), &entry);
    node.call(&format!("keep {number} {}", number - 1), "");
}

#[test]
fn deploy_that_only_adds_a_layer_can_be_rolled_back() {
    for machine in MACHINES {
        let node = machine.node();
        let mut system = machine.system(0, 0);
        let layer = LayerFile {
            name: "15-program.squashfs".to_owned(),
            label: "program".to_owned(),
            body: Body::new("program"),
        };
        system.layers.insert(2, layer);
        deploy(&node, &system, 1);
        assert_eq!(node.state().fallback_generation(1), Some(0), "{machine:?}");
        deploy(&node, &machine.system(0, 0), 2);
        assert_eq!(node.state().fallback_generation(2), Some(1), "{machine:?}");
    }
}

#[test]
fn deploy_that_only_removes_a_layer_can_be_rolled_back_while_the_layer_exists() {
    for machine in MACHINES {
        let node = machine.node();
        let mut system = machine.system(0, 0);
        system.layers.remove(1);
        deploy(&node, &system, 1);
        assert_eq!(node.state().fallback_generation(1), Some(0), "{machine:?}");
        node.call("keep 1", "");
        assert_eq!(node.state().fallback_generation(1), None, "{machine:?}");
    }
}
