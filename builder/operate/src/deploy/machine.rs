//! Keeps a system away from a machine that could not boot it.

use crate::node::{Loader, NodeState};
use imgbuild_base::{AnyError, Failure};
use imgbuild_recipe::resolved::{Board, ImageSpec};

/// Fails if the node's processor or board is not the recipe's. Its firmware's settings and boot
/// loader belong to the disk, and no deploy replaces them.
pub(super) fn check(image: &ImageSpec, node: &str, state: &NodeState) -> Result<(), AnyError> {
    let board = match state.loader {
        Loader::SystemdBoot | Loader::Grub => Some(Board::Vm),
        Loader::Firmware => Some(Board::RaspberryPi),
        Loader::None => None,
    };
    let (key, running, wanted) = match (state.arch, board) {
        (Some(arch), _) if arch != image.arch => ("arch", arch.debian(), image.arch.debian()),
        (_, Some(board)) if board != image.board => ("board", board.as_str(), image.board.as_str()),
        _ => return Ok(()),
    };
    let error = Failure::Recipe.error(format!(
        "{node} runs a system for {running}, but the recipe's `image.{key}` is {wanted}"
    ));
    Err(error.hint(format!(
        "set it back to \"{running}\", or write the node's disk again, keeping its data: \
         imgbuild flash NAME {node} DEVICE --keep-state"
    )))
}
