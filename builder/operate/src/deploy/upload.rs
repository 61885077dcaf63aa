//! Sends a node the files of its next generation.

use super::new_generation::NewGeneration;
use super::{DeploySource, NodePlan};
use crate::node::{NodeError, NodeState};
use imgbuild_base::{AnyError, ByteSize, Events, Failure, event::Unit};
use imgbuild_formats::boot_partition::{LAYERS, STORE, UNIFIED_KERNEL};
use std::collections::BTreeSet;

/// Uploads the files that the node lacks. They belong to no generation until its list is stored.
pub(super) fn upload(planned: &NodePlan<'_>, events: &Events) -> Result<NewGeneration, AnyError> {
    let node = &planned.node;
    let mut target = planned.source.target(node, &planned.state)?;
    if !fits(&target, planned.state.free) {
        target = make_space(planned)?;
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

fn fits(target: &NewGeneration, free: u64) -> bool {
    // Lists and entries need a few FAT clusters too.
    const SPARE: u64 = 64 << 10;
    target.size().get() + SPARE <= free
}

/// Removes other generations until the new one fits. The one to roll back to goes last, and only
/// if that is enough.
fn make_space(planned: &NodePlan<'_>) -> Result<NewGeneration, AnyError> {
    let (node, before) = (&planned.node, &planned.state);
    let mut needed = vec![before.running];
    needed.extend(before.proven());
    if let DeploySource::Before(number) = planned.source {
        needed.push(number);
    }
    // Pruning may remove files that the target relied on.
    let measure = || -> Result<_, AnyError> {
        let state = node.state()?;
        Ok((planned.source.target(node, &state)?, state))
    };
    if let Some(fallback) = before.fallback(before.running) {
        match node.prune_generations(&[&needed[..], &[fallback]].concat()) {
            // The fallback's list may be damaged. Any other cause also fails the next request.
            Ok(()) | Err(NodeError::Refused { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        let (target, state) = measure()?;
        if fits(&target, state.free) {
            return Ok(target);
        }
        check_space(
            planned,
            &target,
            state.free + removable_bytes(&state, &needed, &target),
        )?;
    }
    node.prune_generations(&needed)?;
    let (target, state) = measure()?;
    check_space(planned, &target, state.free)?;
    Ok(target)
}

/// Returns the size of the files that neither the `needed` generations nor `target` use, and that
/// the agent's `keep` can remove.
fn removable_bytes(state: &NodeState, needed: &[u32], target: &NewGeneration) -> u64 {
    let used: BTreeSet<&String> = needed
        .iter()
        .filter_map(|number| state.generations.get(number))
        .flat_map(|generation| generation.parts.iter().map(|(.., path)| path))
        .chain(target.parts.iter().map(|part| &part.path))
        .collect();
    let is_removable = |path: &str| {
        [STORE, LAYERS, UNIFIED_KERNEL]
            .iter()
            .any(|start| path.starts_with(start))
    };
    state
        .files
        .iter()
        .filter(|(path, _)| is_removable(path) && !used.contains(path))
        .map(|(_, file)| file.size)
        .sum()
}

fn check_space(planned: &NodePlan<'_>, target: &NewGeneration, free: u64) -> Result<(), AnyError> {
    if fits(target, free) {
        return Ok(());
    }
    let error = Failure::Other.error(format!(
        "the boot partition of {} has {} free without its old generations, but {} is needed",
        planned.name(),
        ByteSize::bytes(free),
        target.size()
    ));
    Err(error.hint("its image was built with a small image.boot_reserve: flash the disk again"))
}
