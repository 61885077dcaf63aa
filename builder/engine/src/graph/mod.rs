//! Steps in general, and the graph that they form.
//!
//! A [`Step`] is a struct with everything that its work needs, and its inputs in fields of their own types.
//! Its [`Facts`] follow from these, and its key from the facts. The steps themselves are in
//! [`steps`](crate::steps); [`plan`](crate::plan) chooses those of a recipe.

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
