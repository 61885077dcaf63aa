//! Sends a node the files of its next generation.

use super::new_generation::NewGeneration;
use super::{DeploySource, NodePlan};
use crate::node::NodeState;
use imgbuild_base::{AnyError, ByteSize, Events, Failure, event::Unit};

/// Uploads the files that the node lacks. They belong to no generation until its list is stored.
pub(super) fn upload(planned: &NodePlan<'_>, events: &Events) -> Result<NewGeneration, AnyError> {
    // Lists and entries need a few FAT clusters too.
    const SPARE: u64 = 64 << 10;
    let node = &planned.node;
    let mut target = planned.source.target(node, &planned.state)?;
    let mut free = planned.state.free;
    if free < target.size().get() + SPARE {
        let state = free_space(planned)?;
        free = state.free;
        // Pruning may have removed files that the target relied on.
        target = planned.source.target(node, &state)?;
    }
    if free < target.size().get() + SPARE {
        let error = Failure::Other.error(format!(
            "the boot partition of {} has {} free, but {} is needed",
            planned.name(),
            ByteSize::bytes(free),
            target.size()
        ));
        let hint = "its image was built with a small image.boot_reserve: flash the disk again";
        return Err(error.hint(hint));
    }
    let what = format!("sending to {}", planned.name());
    let size = target.size().get();
    let task = events.start(what, Some(size), Unit::Bytes);
    for (path, body) in target.missing() {
        node.upload(path, body.bytes(), &task)?;
    }
    task.done();
    Ok(target)
}

/// Frees space by removing all generations that are not needed.
fn free_space(planned: &NodePlan<'_>) -> Result<NodeState, AnyError> {
    let mut needed = vec![planned.state.running];
    needed.extend(planned.state.proven());
    if let DeploySource::Before(number) = planned.source {
        needed.push(number);
    }
    planned.node.prune_generations(&needed)?;
    Ok(planned.node.state()?)
}
