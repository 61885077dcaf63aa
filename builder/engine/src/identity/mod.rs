//! The identity of a step: its [`Kind`], its name, and the [`Facts`] from which its key is derived.
//! A [`StepHandle`] combines them with the step itself.

mod facts;
mod handle;
mod kind;
mod name;

pub use facts::{Facts, Input};
pub use handle::{StepHandle, StepView};
pub use kind::{Kind, ResultStorage};
pub use name::StepName;
