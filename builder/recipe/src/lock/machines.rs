//! The lock inputs that only a recipe with several machines has.

use crate::resolved::{Encryption, Machine, Recipe};

/// Returns the keys that state which node is on which machine, and what each machine needs. The
/// other inputs cannot tell the latter, because they only record whether any node has a feature.
pub(super) fn lock_inputs(recipe: &Recipe) -> Vec<(String, String)> {
    let (machines, shared) = (recipe.machines(), recipe.image.machine);
    if machines.len() == 1 {
        return Vec::new();
    }
    let mut inputs = Vec::new();
    for node in &recipe.nodes {
        let Machine { board, arch } = node.machine();
        if board != shared.board {
            inputs.push((format!("node.{}.image.board", node.name), board.to_string()));
        }
        if arch != shared.arch {
            inputs.push((format!("node.{}.image.arch", node.name), arch.to_string()));
        }
    }
    for machine in machines {
        inputs.push((
            format!("machine.{machine}"),
            describe_needs(recipe, machine),
        ));
    }
    inputs
}

fn describe_needs(recipe: &Recipe, machine: Machine) -> String {
    let group = recipe.nodes_on(machine);
    let features = [
        ("ssh", group.any_ssh()),
        ("login", group.any_login()),
        ("wifi", group.has_wifi()),
        ("firewall", group.has_firewall()),
        ("static-pod", group.any_static_pod()),
        ("bios", group.any_bios()),
        ("encrypt", group.max_encryption().is_on()),
        ("tpm2", group.max_encryption() == Encryption::Tpm2),
    ];
    let features = features
        .into_iter()
        .filter(|(_, is_on)| *is_on)
        .map(|(name, _)| name);
    let components = recipe
        .image
        .components_of(machine)
        .iter()
        .map(|one| one.as_str());
    Vec::from_iter(components.chain(features)).join(" ")
}
