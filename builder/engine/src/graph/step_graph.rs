//! All steps of a build, and which of them have to run.

use super::facts::{Facts, Input};
use super::handle::{StepHandle, StepView};
use super::kind::Kind;
use super::name::StepName;
use super::step::{SharedStep, Step};
use imgbuild_base::NodeName;
use imgbuild_store::StepKey;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

/// All steps of a build, each key once. Inputs come before what uses them, since a step is made
/// from its inputs; so there is no circle.
#[derive(Clone, Debug, Default)]
pub struct StepGraph {
    shared: Vec<Arc<dyn SharedStep>>,
    node: Vec<StepHandle<()>>,
    names: BTreeMap<StepKey, StepName>,
}

impl StepGraph {
    /// Adds a step about `subject`, of about `cost` bytes of work. If a step with the same key
    /// already exists, it is that one, with its name.
    pub fn add<S: Step>(
        &mut self,
        subject: impl Into<String>,
        cost: u64,
        work: S,
    ) -> StepHandle<S> {
        let mut facts = Facts::default();
        work.describe(&mut facts);
        let name = StepName::new(work.kind(), subject);
        let (step, is_new) = self.named(name, cost, facts, work);
        if is_new {
            self.shared.push(Arc::new(step.clone()));
        }
        step
    }

    /// Adds a step of one node, whose result holds keys or goes to the output directory: it never enters
    /// the store, and is in the graph only to be shown.
    pub fn add_for_node(&mut self, kind: Kind, node: &NodeName, facts: Facts) -> Input {
        let name = StepName::new(kind, node.as_str());
        let (step, is_new) = self.named(name, 0, facts, ());
        let input = step.input();
        if is_new {
            self.node.push(step);
        }
        input
    }

    /// The step, under the name that its key has in this graph, and whether the key is new.
    fn named<W>(
        &mut self,
        name: StepName,
        cost: u64,
        facts: Facts,
        work: W,
    ) -> (StepHandle<W>, bool) {
        let key = facts.key(name.kind());
        let is_new = !self.names.contains_key(&key);
        let name = self.names.entry(key.clone()).or_insert(name).clone();
        (StepHandle::new(work, cost, facts, name, key), is_new)
    }

    /// The shared steps, inputs first.
    pub fn shared(&self) -> &[Arc<dyn SharedStep>] {
        &self.shared
    }

    /// All steps, inputs first.
    pub fn views(&self) -> impl Iterator<Item = StepView<'_>> {
        let shared = self.shared.iter().map(|step| step.view());
        shared.chain(self.node.iter().map(StepHandle::view))
    }

    pub fn find(&self, name: &str) -> Option<StepView<'_>> {
        self.views().find(|step| step.name.to_string() == name)
    }

    /// The shared steps that have to run for `goals` when these are available, inputs first.
    pub fn needed_beside(
        &self,
        goals: &BTreeSet<StepKey>,
        at_hand: &BTreeSet<StepKey>,
    ) -> Vec<&dyn SharedStep> {
        let are_at_hand = |steps: &[&dyn SharedStep]| {
            let steps = steps.iter().map(|step| at_hand.contains(step.view().key));
            Ok::<_, Infallible>(steps.collect())
        };
        let Ok(needed) = self.needed(goals, are_at_hand);
        needed
    }

    /// The shared steps that have to run for `goals`, inputs first: walks down from the goals and
    /// stops at what is available. `are_at_hand` is asked about each step once, about all of the
    /// same distance from the goals together; about others it is not asked.
    ///
    /// # Errors
    /// What `are_at_hand` says.
    pub fn needed<E>(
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
            let missing = next.into_iter().zip(at_hand);
            let missing = missing.filter_map(|(place, at_hand)| (!at_hand).then_some(place));
            let missing: Vec<usize> = missing.collect();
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
        let names = steps.iter().map(|step| step.view().name.to_string());
        names.collect()
    }

    #[test]
    fn what_is_at_hand_hides_what_it_was_made_of() {
        let (graph, fetch, unpack) = testing::fetch_and_unpack("libc6", 1);
        let needed = |at_hand: &[&StepKey]| {
            let goals = [unpack.key().clone()].into();
            let at_hand = at_hand.iter().map(|key| (*key).clone()).collect();
            names(&graph.needed_beside(&goals, &at_hand))
        };
        assert_eq!(needed(&[]), ["fetch:libc6", "unpack:libc6"]);
        assert_eq!(needed(&[fetch.key()]), ["unpack:libc6"]);
        assert!(needed(&[unpack.key()]).is_empty());
    }

    #[test]
    fn equal_steps_are_one() {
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
    fn keys_follow_parameters_and_inputs() {
        let key = |version| testing::fetch_and_unpack("libc6", version).2.key().clone();
        assert_eq!(key(1), key(1));
        assert_ne!(key(1), key(2));
    }
}
