//! Keeps a system away from a machine that could not boot it.

use crate::node::{BootSelector, NodeState};
use imgbuild_base::{AnyError, Failure};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Board, Node};

/// Fails if the node's processor or board is not the recipe's. Its firmware's settings and boot
/// loader belong to the disk, and no deploy replaces them.
pub(super) fn check(recipe: &Recipe, node: &str, state: &NodeState) -> Result<(), AnyError> {
    let own = recipe.nodes.iter().find(|own| own.name.as_str() == node);
    let machine = own.map_or(recipe.image.machine, Node::machine);
    let board = match state.loader {
        BootSelector::SystemdBoot | BootSelector::Grub => Some(Board::Vm),
        BootSelector::Firmware => Some(Board::RaspberryPi),
        BootSelector::None => None,
    };
    let (key, running, wanted) = match (state.arch, board) {
        (Some(arch), _) if arch != machine.arch => ("arch", arch.debian(), machine.arch.debian()),
        (_, Some(board)) if board != machine.board => {
            ("board", board.as_str(), machine.board.as_str())
        }
        _ => return Ok(()),
    };
    let error = Failure::Recipe.error(format!(
        "{node} runs a system for {running}, but its `image.{key}` in the recipe is {wanted}"
    ));
    Err(error.hint(format!(
        "set it back to \"{running}\", or write the node's disk again, keeping its data: \
         imgbuild flash NAME {node} DEVICE --keep-state. For a different machine, start that with the \
         new image, and run: imgbuild member NAME replace {node}"
    )))
}
