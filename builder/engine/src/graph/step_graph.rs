//! The dependency graph of a build's steps.

use super::step::{SharedStep, Step};
use crate::identity::{StepFacts, StepHandle, StepInput, StepKind, StepName, StepView};
use imgbuild_base::NodeName;
use imgbuild_store::StepKey;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

/// The steps of a build, deduplicated by key. A step can only be created after its inputs, so the
/// graph is acyclic and topologically sorted.
#[derive(Clone, Debug, Default)]
pub struct StepGraph {
    shared: Vec<Arc<dyn SharedStep>>,
    node: Vec<StepHandle<()>>,
    names: BTreeMap<StepKey, StepName>,
}

impl StepGraph {
    /// Adds a step for `subject`, with an estimated `cost` in bytes. If a step with the same key
    /// exists, returns that step under its original name.
    pub fn add<S: Step>(
        &mut self,
        subject: impl Into<String>,
        cost: u64,
        work: S,
    ) -> StepHandle<S> {
        let mut facts = StepFacts::default();
        work.describe(&mut facts);
        let name = StepName::new(work.kind(), subject);
        let (step, is_new) = self.register_name(name, cost, facts, work);
        if is_new {
            self.shared.push(Arc::new(step.clone()));
        }
        step
    }

    /// Adds a per-node step. Its result contains keys or goes to the output directory, so it is
    /// never stored and is in the graph only for display.
    pub fn add_for_node(&mut self, kind: StepKind, node: &NodeName, facts: StepFacts) -> StepInput {
        let name = StepName::new(kind, node.as_str());
        let (step, is_new) = self.register_name(name, 0, facts, ());
        let input = step.as_input();
        if is_new {
            self.node.push(step);
        }
        input
    }

    /// Returns a handle under the name registered for its key, and whether the key is new.
    fn register_name<W>(
        &mut self,
        name: StepName,
        cost: u64,
        facts: StepFacts,
        work: W,
    ) -> (StepHandle<W>, bool) {
        let key = facts.key(name.kind());
        let is_new = !self.names.contains_key(&key);
        let name = self.names.entry(key.clone()).or_insert(name).clone();
        (StepHandle::new(work, cost, facts, name, key), is_new)
    }

    /// Returns the shared steps in dependency order.
    pub fn shared(&self) -> &[Arc<dyn SharedStep>] {
        &self.shared
    }

    /// Iterates over all steps in dependency order.
    pub fn views(&self) -> impl Iterator<Item = StepView<'_>> {
        self.shared
            .iter()
            .map(|step| step.view())
            .chain(self.node.iter().map(StepHandle::view))
    }

    pub fn find(&self, name: &str) -> Option<StepView<'_>> {
        self.views().find(|step| step.name.to_string() == name)
    }

    /// Returns the shared steps that must run for `goals`, in dependency order, given that the
    /// results in `at_hand` are available.
    pub fn needed_steps_given(
        &self,
        goals: &BTreeSet<StepKey>,
        at_hand: &BTreeSet<StepKey>,
    ) -> Vec<&dyn SharedStep> {
        let are_at_hand = |steps: &[&dyn SharedStep]| {
            let steps = steps.iter().map(|step| at_hand.contains(step.view().key));
            Ok::<_, Infallible>(steps.collect())
        };
        let Ok(needed) = self.needed_steps(goals, are_at_hand);
        needed
    }

    /// Returns the shared steps that must run for `goals`, in dependency order. Walks breadth-first
    /// from the goals and stops at available results. `are_at_hand` is called once per level, and
    /// sees each visited step exactly once.
    ///
    /// # Errors
    /// Propagates errors from `are_at_hand`.
    pub fn needed_steps<E>(
        &self,
        goals: &BTreeSet<StepKey>,
        mut are_at_hand: impl FnMut(&[&dyn SharedStep]) -> Result<Vec<bool>, E>,
    ) -> Result<Vec<&dyn SharedStep>, E> {
        let places: BTreeMap<&StepKey, usize> = self
            .shared
            .iter()
            .enumerate()
            .map(|(place, step)| (step.view().key, place))
            .collect();
        let place = |key: &StepKey| places.get(key).copied();
        let mut seen: BTreeSet<usize> = goals.iter().filter_map(place).collect();
        let mut next = seen.clone();
        let mut needed = BTreeSet::new();
        while !next.is_empty() {
            let steps: Vec<&dyn SharedStep> =
                next.iter().map(|place| &*self.shared[*place]).collect();
            let at_hand = are_at_hand(&steps)?;
            let missing: Vec<usize> = next
                .into_iter()
                .zip(at_hand)
                .filter_map(|(place, at_hand)| (!at_hand).then_some(place))
                .collect();
            let inputs = missing.iter().flat_map(|missing| {
                let facts = self.shared[*missing].view().facts;
                facts.all_inputs().filter_map(|input| place(&input.key))
            });
            next = inputs.filter(|input| seen.insert(*input)).collect();
            needed.extend(missing);
        }
        Ok(needed
            .into_iter()
            .map(|place| &*self.shared[place])
            .collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steps::testing;

    fn names(steps: &[&dyn SharedStep]) -> Vec<String> {
        steps
            .iter()
            .map(|step| step.view().name.to_string())
            .collect()
    }

    #[test]
    fn inputs_of_available_results_are_not_needed() {
        let (graph, fetch, unpack) = testing::fetch_and_unpack("libc6", 1);
        let needed = |at_hand: &[&StepKey]| {
            let goals = [unpack.key().clone()].into();
            let at_hand = at_hand.iter().map(|key| (*key).clone()).collect();
            names(&graph.needed_steps_given(&goals, &at_hand))
        };
        assert_eq!(needed(&[]), ["fetch:libc6", "unpack:libc6"]);
        assert_eq!(needed(&[fetch.key()]), ["unpack:libc6"]);
        assert!(needed(&[unpack.key()]).is_empty());
    }

    #[test]
    fn identical_steps_are_deduplicated() {
        let (mut graph, fetch, unpack) = testing::fetch_and_unpack("libc6", 1);
        let again = graph.add("another name", 7, testing::package("libc6", 1));
        assert_eq!(again, fetch);
        assert_eq!(again.name(), fetch.name());
        assert_eq!(graph.shared().len(), 2);
        let other = graph.add("libc6-2", 1, testing::package("libc6", 2));
        assert_ne!(other, fetch);
        assert_eq!(graph.shared().len(), 3);
        assert_eq!(
            graph.find("unpack:libc6").map(|step| step.key),
            Some(unpack.key())
        );
        assert!(graph.find("unpack:another name").is_none());
    }

    #[test]
    fn keys_depend_on_parameters_and_inputs() {
        let key = |version| testing::fetch_and_unpack("libc6", version).2.key().clone();
        assert_eq!(key(1), key(1));
        assert_ne!(key(1), key(2));
    }
}
