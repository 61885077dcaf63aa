//! The step abstraction and the build graph.
//!
//! A [`Step`] is a struct that holds everything needed to run it, with its inputs in typed fields.
//! Its [`Facts`] are derived from those fields, and its key from the facts. The concrete steps are
//! in [`steps`](crate::steps); [`plan`](crate::plan) selects the ones that a recipe needs.

mod facts;
mod handle;
mod kind;
mod name;
mod step;
mod step_graph;

pub use facts::{Facts, Input};
pub use handle::{StepHandle, StepView};
pub use kind::{Kind, ResultStorage};
pub use name::StepName;
pub use step::{SharedStep, Step, StoredAs};
pub use step_graph::StepGraph;
