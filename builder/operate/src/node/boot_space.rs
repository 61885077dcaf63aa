//! The space on a node's boot partition: what pruning frees, and what is left for the next kernel.

use super::space::KernelShortage;
use super::state::NodeState;
use imgbuild_base::ByteSize;
use imgbuild_formats::boot_partition::{FileRole, LAYERS, PRIVATE, STORE, UNIFIED_KERNEL};
use std::collections::BTreeSet;

/// The layers that a new kernel replaces: the base, which lists its package, and the modules.
const KERNEL_LAYERS: usize = 2;
/// Each kernel is a little larger than the last. This allows for a twentieth.
const GROWTH_DIVISOR: u64 = 20;

/// A file of a generation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SizedFile<'a> {
    pub(crate) role: FileRole,
    pub(crate) path: &'a str,
    /// In bytes.
    pub(crate) size: u64,
}

impl NodeState {
    /// Returns the state with the files and the free space that the agent's `keep` would leave.
    pub(crate) fn after_pruning(&self, kept: &[u32]) -> Self {
        let mut kept: Vec<u32> = kept.iter().copied().chain(self.booted).collect();
        let fallback = |number| self.generations.get(number)?.fallback;
        let fallbacks: Vec<u32> = kept.iter().filter_map(fallback).collect();
        kept.extend(fallbacks);
        let used: BTreeSet<&String> = kept
            .iter()
            .filter_map(|number| self.generations.get(number))
            .flat_map(|generation| generation.parts.iter().map(|(.., path)| path))
            .collect();
        let mut after = self.clone();
        for (path, file) in &self.files {
            let is_factory = path.starts_with(LAYERS) || path == UNIFIED_KERNEL;
            let is_removable = path.starts_with(STORE) || is_factory && !kept.contains(&0);
            if is_removable && !used.contains(path) {
                after.files.remove(path);
                after.free += file.size;
            }
        }
        after
    }

    /// Checks the space for a new kernel in the running system. The state must list the files.
    pub(crate) fn find_kernel_shortage(&self) -> Option<KernelShortage> {
        let parts = self.generations.get(&self.running)?.parts.iter();
        let system = parts.filter_map(|(role, _, path)| {
            let (role, size) = (*role, self.files.get(path)?.size);
            Some(SizedFile { role, path, size })
        });
        let kept: Vec<u32> = self.rollback_target().into_iter().collect();
        (self.after_pruning(&kept)).find_kernel_shortage_with(&system.collect::<Vec<_>>())
    }

    /// Checks the space for a new kernel in `system`, if that is added to the node's files.
    pub(crate) fn find_kernel_shortage_with(
        &self,
        system: &[SizedFile<'_>],
    ) -> Option<KernelShortage> {
        let on_boot = system.iter().filter(|it| !it.path.starts_with(PRIVATE));
        let added = (on_boot.clone()).filter(|it| !self.files.contains_key(it.path));
        let added: u64 = added.map(|it| it.size).sum();
        let free = (self.free + self.leftovers.unwrap_or(0)).saturating_sub(added);
        let (layers, boot_files): (Vec<&SizedFile<'_>>, Vec<_>) =
            on_boot.partition(|it| it.role == FileRole::Layer);
        let replaced = layers.into_iter().take(KERNEL_LAYERS).chain(boot_files);
        let replaced: u64 = replaced.map(|it| it.size).sum();
        let needed = replaced + replaced / GROWTH_DIVISOR;
        (needed > free).then(|| KernelShortage {
            needed: ByteSize::bytes(needed),
            free: ByteSize::bytes(free),
        })
    }
}
