//! Finds space for a new generation on a node's boot partition.
//!
//! Old generations are removed only as far as needed. The one to roll back to goes last, and none
//! goes unless the new one then fits.

use super::new_generation::NewGeneration;
use super::source::{DeploySource, Recipient};
use crate::node::{KernelShortage, NodeError, NodeState, SizedFile};
use crate::stage::DeployEffect;
use imgbuild_base::{AnyError, ByteSize, Failure};
use imgbuild_formats::boot_partition::PRIVATE;

/// Bytes to leave for lists and boot entries.
const RESERVE: u64 = 64 << 10;
/// Files take whole clusters. This is the size of most; the reserve covers the difference.
const CLUSTER_SIZE: u64 = 4096;

/// A generation, and the space that a node has for it.
#[derive(Debug)]
pub(super) struct SpacePlan {
    pub(super) target: NewGeneration,
    node: String,
    needed: u64,
    free: u64,
}

impl SpacePlan {
    fn new(recipient: Recipient<'_>, state: &NodeState) -> Result<Self, AnyError> {
        let target = recipient.source.target_generation(recipient.node, state)?;
        let files: u64 = target
            .missing_files()
            .filter(|(path, _)| !path.starts_with(PRIVATE))
            .map(|(_, body)| (body.bytes().len() as u64).next_multiple_of(CLUSTER_SIZE))
            .sum();
        Ok(Self {
            target,
            node: recipient.node.name.to_owned(),
            needed: files + RESERVE,
            free: state.free + state.leftovers.unwrap_or(0),
        })
    }

    /// Predicts the outcome of [`make_space`], without changing the node. Pruning may remove files
    /// that the new generation would have reused.
    pub(super) fn predict(recipient: Recipient<'_>, state: &NodeState) -> Result<Self, AnyError> {
        let mut placement = Self::new(recipient, state)?;
        for kept in pruning_stages(recipient) {
            if !placement.fits() {
                placement = Self::new(recipient, &state.after_pruning(&kept))?;
            }
        }
        Ok(placement)
    }

    pub(super) const fn fits(&self) -> bool {
        self.needed <= self.free
    }

    /// Checks the space that the next kernel will have, once the node with `state` runs the target.
    pub(super) fn predict_kernel_shortage(
        &self,
        state: &NodeState,
        effect: DeployEffect,
    ) -> Option<KernelShortage> {
        let system = self.target.parts.iter().filter_map(|part| {
            let size = match &part.missing {
                Some(body) => body.bytes().len() as u64,
                None => state.files.get(&part.path)?.size,
            };
            let (role, path) = (part.role, part.path.as_str());
            Some(SizedFile { role, path, size })
        });
        let mut after = state.clone();
        // Until a reboot, the node needs the generation that it has booted.
        after.booted = match effect {
            DeployEffect::Restart => None,
            _ => state.booted.or(Some(state.running)),
        };
        (after.after_pruning(&[])).find_kernel_shortage_with(&system.collect::<Vec<_>>())
    }
}

/// Fails with all nodes that lack space.
pub(super) fn check<'a>(all: impl IntoIterator<Item = &'a SpacePlan>) -> Result<(), AnyError> {
    let full: Vec<_> = all.into_iter().filter(|it| !it.fits()).collect();
    let Some(first) = full.first() else {
        return Ok(());
    };
    let line = |it: &&SpacePlan| {
        let [needed, free] = [it.needed, it.free].map(ByteSize::bytes);
        let node = &it.node;
        format!("\n  {node} needs {needed}, and has {free} free without its old generations")
    };
    let lines: String = full.iter().map(line).collect();
    let error = Failure::Other.error(format!("not enough space on the boot partition:{lines}"));
    Err(error.hint(format!(
        "make the system smaller, or see \"Enlarge the boot partition\" in docs/cards.md, which keeps the \
         data: imgbuild flash NAME {} NEW --state-from OLD",
        first.node
    )))
}

/// Removes old generations until the new one fits, and returns it.
pub(super) fn make_space(recipient: Recipient<'_>) -> Result<NewGeneration, AnyError> {
    let mut state = recipient.state.clone();
    let mut stages = pruning_stages(recipient).into_iter().peekable();
    while !SpacePlan::new(recipient, &state)?.fits()
        && let Some(kept) = stages.next()
    {
        check([&SpacePlan::predict(recipient, &state)?])?;
        match recipient.node.prune_generations(&kept) {
            // The fallback's list may be damaged. Any other cause also fails the next stage.
            Err(NodeError::Refused { .. }) if stages.peek().is_some() => {}
            result => result?,
        }
        state = recipient.node.state()?;
    }
    let placement = SpacePlan::new(recipient, &state)?;
    check([&placement])?;
    Ok(placement.target)
}

/// Returns the generations to keep: first with the one to roll back to, then without it.
fn pruning_stages(recipient: Recipient<'_>) -> Vec<Vec<u32>> {
    let state = recipient.state;
    let mut needed = vec![state.running];
    needed.extend(state.rollback_target());
    if let DeploySource::Before(number) = *recipient.source {
        needed.push(number);
    }
    match state.fallback_generation(state.running) {
        Some(fallback) => vec![[&needed[..], &[fallback]].concat(), needed],
        None => vec![needed],
    }
}
