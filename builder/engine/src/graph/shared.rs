//! Imports results from the shared cache and publishes local results to it.

use crate::graph::{SharedStep, StepGraph, StoredAs};
use crate::realise::{Realisation, StepError};
use imgbuild_base::event::Unit;
use imgbuild_cache::{Cache, SignedResult};
use imgbuild_store::{ExpectedObject, StepKey};
use std::collections::{BTreeMap, BTreeSet};

impl Realisation {
    /// Imports what the cache offers for `goals`, and returns the steps that must still run
    /// locally.
    pub(super) fn import_and_list_needed<'g>(
        &self,
        graph: &'g StepGraph,
        goals: &BTreeSet<StepKey>,
    ) -> Result<Vec<&'g dyn SharedStep>, StepError> {
        let Some(cache) = &self.resources.cache else {
            let needed = graph.needed_steps(goals, |steps| self.are_available(steps))?;
            return self.check_local_builds_allowed(needed);
        };
        // Steps already looked up in the cache, to avoid repeating queries.
        let mut asked = BTreeSet::new();
        loop {
            let mut offers = BTreeMap::new();
            let needed = graph.needed_steps(goals, |steps| {
                let mut at_hand = self.are_available(steps)?;
                let missing: Vec<&StepKey> = steps
                    .iter()
                    .zip(&at_hand)
                    .filter(|(_, at_hand)| !**at_hand)
                    .map(|(step, _)| step.view())
                    .filter(|step| step.kind().is_shared())
                    .map(|step| step.key)
                    .filter(|key| asked.insert((*key).clone()))
                    .collect();
                let offered = cache.results(&missing)?;
                for (step, at_hand) in steps.iter().zip(&mut at_hand) {
                    *at_hand |= offered.contains_key(step.view().key);
                }
                offers.extend(offered);
                Ok::<_, StepError>(at_hand)
            })?;
            if offers.is_empty() {
                let needed = self.check_local_builds_allowed(needed)?;
                return if self.import_inputs(cache, &needed)? {
                    graph.needed_steps(goals, |steps| self.are_available(steps))
                } else {
                    Ok(needed)
                };
            }
            self.import_results(cache, &offers)?;
        }
    }

    /// Fails if local builds are forbidden and `needed` includes a step that should have come from
    /// a cache.
    fn check_local_builds_allowed<'g>(
        &self,
        needed: Vec<&'g dyn SharedStep>,
    ) -> Result<Vec<&'g dyn SharedStep>, StepError> {
        let mut views = needed.iter().map(|step| step.view());
        // Report the last step, since the others are only its inputs.
        match views.rfind(|step| step.kind().is_shared()) {
            Some(step) if self.resources.only_own => Err(StepError::NotShared {
                step: step.name.to_string(),
            }),
            _ => Ok(needed),
        }
    }

    fn are_available(&self, steps: &[&dyn SharedStep]) -> Result<Vec<bool>, StepError> {
        steps.iter().map(|step| self.is_stored(*step)).collect()
    }

    /// Imports the offered results into the store. Any that turn out to be unavailable are built
    /// locally.
    fn import_results(
        &self,
        cache: &Cache,
        offers: &BTreeMap<StepKey, SignedResult>,
    ) -> Result<(), StepError> {
        let total = Some(offers.len() as u64);
        let task = self
            .events
            .start("downloading results from the cache", total, Unit::Items);
        for (step, offer) in offers {
            if cache.import(self.store(), step, offer)? {
                task.advance(1);
            }
        }
        task.done();
        Ok(())
    }

    /// Imports pinned inputs from the cache, and returns whether any were found.
    fn import_inputs(&self, cache: &Cache, needed: &[&dyn SharedStep]) -> Result<bool, StepError> {
        let names = pinned_inputs(needed);
        let wanted: Vec<ExpectedObject<'_>> =
            names.iter().map(NamedInput::expected_object).collect();
        if wanted.is_empty() {
            return Ok(false);
        }
        let total = Some(wanted.len() as u64);
        let task = self
            .events
            .start("looking for inputs in the cache", total, Unit::Items);
        let found = cache.objects(self.store(), &wanted)?.len();
        task.advance(found as u64);
        task.done();
        Ok(found > 0)
    }

    /// Uploads the results and the inputs that they needed to the cache, if pushing is enabled.
    pub(super) fn push_to_cache(
        &self,
        graph: &StepGraph,
        needed: &[&dyn SharedStep],
    ) -> Result<(), StepError> {
        let Some(cache) = &self.resources.cache else {
            return Ok(());
        };
        let mut results = Vec::new();
        let shared = graph.shared().iter().map(|step| step.view());
        for step in shared.filter(|step| step.kind().is_shared()) {
            if let Some(result) = self.store().result(step.key)? {
                results.push((step.key.clone(), result));
            }
        }
        let names = pinned_inputs(needed);
        let inputs: Vec<ExpectedObject<'_>> =
            names.iter().map(NamedInput::expected_object).collect();
        Ok(cache.publish(self.store(), &results, &inputs)?)
    }
}

/// A file pinned in the lock.
struct NamedInput {
    name: String,
    digest: imgbuild_base::Digest,
}

impl NamedInput {
    fn expected_object(&self) -> ExpectedObject<'_> {
        ExpectedObject {
            digest: self.digest,
            len: None,
            what: &self.name,
        }
    }
}

/// Returns the pinned files among `steps`.
fn pinned_inputs(steps: &[&dyn SharedStep]) -> Vec<NamedInput> {
    steps
        .iter()
        .filter_map(|step| match step.stored_as() {
            StoredAs::Object { digest, .. } | StoredAs::ObjectOrEquivalent { digest, .. } => {
                Some(NamedInput {
                    name: step.view().name.to_string(),
                    digest,
                })
            }
            StoredAs::Result | StoredAs::Nothing => None,
        })
        .collect()
}
