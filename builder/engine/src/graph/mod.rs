//! The step abstraction, the build graph, and running a graph.
//!
//! A [`Step`] is a struct that holds everything needed to run it, with its inputs in typed fields.
//! Its [`StepFacts`] are derived from those fields, and its key from the facts. The concrete steps
//! are in [`steps`](crate::steps); [`plan`](crate::plan) selects the ones that a recipe needs.
//!
//! To run a graph, [`traversal`] walks from the goals down to the stored results, fetches missing
//! inputs and runs the remaining steps on a [`queue`]. Results built elsewhere come from a
//! [cache](`shared`).

mod progress;
mod queue;
mod shared;
mod step;
mod step_graph;
mod traversal;

pub use crate::identity::{
    ResultStorage, StepFacts, StepHandle, StepInput, StepKind, StepName, StepView,
};
pub use step::{SharedStep, Step, StoredAs};
pub use step_graph::StepGraph;
pub use traversal::{StepCount, StoreRoot, stored_steps};
