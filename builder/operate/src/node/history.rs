//! The states of a node's generations, and the choices that follow from them.

use super::generation::{BootSelector, Generation, GenerationState};
use super::problem::NodeProblem;
use super::state::NodeState;
use imgbuild_formats::boot_partition::{
    BASE_LAYER, BootAttempts, CERTIFICATES_EXTENSION, FileRole, NODE_LAYER_PREFIX, next_generation,
};

impl NodeState {
    /// Returns the generation that will boot next.
    pub fn next_to_boot(&self) -> u32 {
        let attempts = self
            .generations
            .iter()
            .filter_map(|(number, generation)| Some((*number, generation.tries?)));
        let selected = || next_generation(attempts);
        self.reported_next.or_else(selected).unwrap_or(self.running)
    }

    /// Returns the short digests of the running shared layers, lowest first. Those of generation 0
    /// come from the files' names, because hashing would read the whole card.
    pub fn identify_shared_layers(&self) -> Vec<String> {
        if self.running != 0 {
            let running = self.generations.get(&self.running);
            let digests = running.into_iter().flat_map(Generation::shared_layers);
            return digests.map(|digest| digest.short()).collect();
        }
        let names = self.flashed_layers.iter();
        names
            .filter(|name| !name.starts_with(NODE_LAYER_PREFIX))
            .filter_map(|name| {
                Some(
                    name.strip_suffix(".squashfs")?
                        .rsplit_once('-')?
                        .1
                        .to_owned(),
                )
            })
            .collect()
    }

    pub(crate) fn is_etcd_failing(&self) -> bool {
        self.problems.iter().any(NodeProblem::is_of_etcd_unit)
    }

    /// Whether the running generation was never confirmed, and rolls back unless it is.
    pub(crate) const fn is_on_deploy_trial(&self) -> bool {
        self.on_trial && self.first_boot.is_none()
    }

    /// Whether a change has begun that the node has neither completed nor undone.
    pub(crate) fn is_changing(&self) -> bool {
        let would_change = self.first_boot.is_none() && self.next_to_boot() != self.running;
        self.is_on_deploy_trial() || self.applying.is_some() || would_change
    }

    /// Returns the rollback target for a new generation: the running one, if it is confirmed as
    /// healthy.
    pub fn rollback_target(&self) -> Option<u32> {
        let running = self.generations.get(&self.running);
        if running.is_some_and(|running| running.state.is_confirmed()) {
            Some(self.running)
        } else {
            self.fallback_generation(self.running)
        }
    }

    /// Returns the newest complete and confirmed generation before `number`.
    pub fn fallback_generation(&self, number: u32) -> Option<u32> {
        let mut earlier = self.generations.range(..number).rev();
        let found = earlier.find(|(other, generation)| {
            // The entry has the kernel's options.
            let has_entry = self.loader != BootSelector::SystemdBoot || generation.tries.is_some();
            let is_complete = **other != 0 || self.is_factory_complete();
            generation.state.is_confirmed() && has_entry && is_complete
        });
        found.map(|(number, _)| *number)
    }

    /// Returns the generations that failed their trial or their first boot.
    pub fn failed_trials(&self) -> impl Iterator<Item = u32> {
        self.generations
            .iter()
            .filter(|(number, generation)| {
                **number != self.running && generation.state == GenerationState::Rejected
            })
            .map(|(number, _)| *number)
    }

    /// Whether a rejected generation had been confirmed without a reboot. The boot loader still
    /// selects it then, and the initramfs falls back.
    pub(crate) fn has_failed_first_boot(&self, number: u32) -> bool {
        let generation = self.generations.get(&number);
        generation.is_some_and(|it| it.tries == Some(BootAttempts::Unlimited))
    }

    /// Whether a plan for this state still holds for `now`, which may lack generation 0's files.
    pub(crate) fn has_same_generations(&self, now: &Self) -> bool {
        let outline = |state: &Self| {
            let later = state.generations.range(1..);
            let lists: Vec<_> = later.map(|(at, it)| (*at, it.parts.clone())).collect();
            (state.running, state.applying, state.is_changing(), lists)
        };
        outline(self) == outline(now)
    }

    /// Infers the state of a generation from the boot loader's selection, for agents that report
    /// none. `good` is the choice of GRUB or a Raspberry Pi. `agent.d/states` does the same.
    pub(super) fn infer_state(
        &self,
        number: u32,
        tries: Option<BootAttempts>,
        good: Option<u32>,
    ) -> GenerationState {
        match tries {
            Some(BootAttempts::Unlimited) => GenerationState::Confirmed,
            _ if number == self.running && self.on_trial => GenerationState::Trial,
            Some(BootAttempts::Some(0)) => GenerationState::Rejected,
            Some(BootAttempts::Some(_)) => GenerationState::Trial,
            // Confirming a generation removed all below it that were not confirmed.
            None if good.is_some_and(|good| number < good) => GenerationState::Confirmed,
            None => GenerationState::Staged,
        }
    }

    /// Whether generation 0 still has all its layers.
    ///
    /// Generation 0 has no file list, and when the agent discards it, layers used by later
    /// generations stay in place. With an older agent, the remaining layers are the only evidence.
    fn is_factory_complete(&self) -> bool {
        let layers = |generation: &Generation| -> Vec<String> {
            generation
                .parts
                .iter()
                .filter(|(role, _, path)| {
                    *role == FileRole::Layer && !path.ends_with(CERTIFICATES_EXTENSION)
                })
                .map(|(.., path)| path.clone())
                .collect()
        };
        let of = |number| self.generations.get(&number).map_or_default(layers);
        let factory = of(0);
        let has = |prefix: &str| {
            factory
                .iter()
                .any(|path| path.contains(&format!("/{prefix}")))
        };
        if !has(BASE_LAYER) || !has(NODE_LAYER_PREFIX) {
            return false;
        }
        if let Some(is_removed) = self.is_factory_removed {
            return !is_removed;
        }
        let used_later: Vec<String> = self
            .generations
            .range(1..)
            .flat_map(|(_, later)| layers(later))
            .collect();
        // Discarding generation 0 removes its boot entry and any layers that no other generation
        // uses.
        let has_entry = self
            .generations
            .get(&0)
            .is_some_and(|factory| factory.tries.is_some());
        has_entry
            || factory.iter().any(|path| !used_later.contains(path))
            || factory.len() >= of(self.running).len()
    }
}
