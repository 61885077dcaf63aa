//! The identity of a step: its [`StepKind`], its name, and the [`StepFacts`] from which its key is
//! derived. A [`StepHandle`] combines them with the step itself.

mod facts;
mod handle;
mod kind;
mod name;

pub use facts::{StepFacts, StepInput};
pub use handle::{StepHandle, StepView};
pub use kind::{ResultStorage, StepKind};
pub use name::StepName;
