//! Handles to the steps in a graph: their work, name and result key.

use super::facts::{StepFacts, StepInput};
use super::kind::StepKind;
use super::name::StepName;
use imgbuild_store::StepKey;
use std::sync::Arc;

/// A step in a graph. Cheap to clone, and compared by key.
#[derive(Debug)]
pub struct StepHandle<W>(Arc<HandleData<W>>);

#[derive(Debug)]
struct HandleData<W> {
    work: W,
    facts: StepFacts,
    name: StepName,
    key: StepKey,
    cost: u64,
}

/// A type-erased view of a step.
#[derive(Clone, Copy, Debug)]
pub struct StepView<'a> {
    pub name: &'a StepName,
    pub key: &'a StepKey,
    pub facts: &'a StepFacts,
    /// Estimated amount of work, in bytes.
    pub cost: u64,
}

impl StepView<'_> {
    pub fn kind(&self) -> StepKind {
        self.name.kind()
    }
}

impl<W> StepHandle<W> {
    /// Creates a handle. `cost` is the estimated amount of work in bytes.
    pub(crate) fn new(work: W, cost: u64, facts: StepFacts, name: StepName, key: StepKey) -> Self {
        Self(Arc::new(HandleData {
            work,
            facts,
            name,
            key,
            cost,
        }))
    }

    pub fn work(&self) -> &W {
        &self.0.work
    }

    /// Returns the parameters and inputs that determine the result.
    pub fn facts(&self) -> &StepFacts {
        &self.0.facts
    }

    pub fn name(&self) -> &StepName {
        &self.0.name
    }

    /// Returns the key of the step's result.
    pub fn key(&self) -> &StepKey {
        &self.0.key
    }

    pub fn view(&self) -> StepView<'_> {
        StepView {
            name: self.name(),
            key: self.key(),
            facts: self.facts(),
            cost: self.0.cost,
        }
    }

    /// Returns a reference to this step for use as an input.
    pub fn as_input(&self) -> StepInput {
        StepInput {
            name: self.0.name.clone(),
            key: self.0.key.clone(),
        }
    }
}

impl<W> Clone for StepHandle<W> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<W> PartialEq for StepHandle<W> {
    fn eq(&self, other: &Self) -> bool {
        self.0.key == other.0.key
    }
}

impl<W> Eq for StepHandle<W> {}
