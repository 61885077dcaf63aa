//! A step in its place: its work, what it is called, and the key of its result.

use super::facts::{Facts, Input};
use super::kind::Kind;
use super::name::StepName;
use imgbuild_store::StepKey;
use std::sync::Arc;

/// A step of a graph. Cheap to clone; equal when the keys are.
#[derive(Debug)]
pub struct StepHandle<W>(Arc<Inner<W>>);

#[derive(Debug)]
struct Inner<W> {
    work: W,
    facts: Facts,
    name: StepName,
    key: StepKey,
    cost: u64,
}

/// What can be said of every step.
#[derive(Clone, Copy, Debug)]
pub struct StepView<'a> {
    pub name: &'a StepName,
    pub key: &'a StepKey,
    pub facts: &'a Facts,
    /// How much work it is, in bytes.
    pub cost: u64,
}

impl StepView<'_> {
    /// What sort of work it is.
    pub fn kind(&self) -> Kind {
        self.name.kind()
    }
}

impl<W> StepHandle<W> {
    /// A step of about `cost` bytes of work, with what decides its result.
    pub(super) fn new(work: W, cost: u64, facts: Facts, name: StepName, key: StepKey) -> Self {
        Self(Arc::new(Inner {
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

    /// What decides the result.
    pub fn facts(&self) -> &Facts {
        &self.0.facts
    }

    /// What it is called.
    pub fn name(&self) -> &StepName {
        &self.0.name
    }

    /// What its result is called.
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

    /// The step as an input of another one.
    pub fn input(&self) -> Input {
        Input {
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
