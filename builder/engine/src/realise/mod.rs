//! Runs the planned steps whose results are missing from the store.
//!
//! [`Realisation::realise`] walks from the goals down to the stored results ([`traversal`]),
//! fetches missing inputs and runs the steps on a [`queue`], each under the store's lock for its
//! key. Results built elsewhere come from a [cache](`shared`). The steps themselves are defined in
//! [`steps`](crate::steps). [`Realisation`] gets each result from memory, from the store or by
//! running the step.

pub(crate) mod error;
pub(crate) mod fetching;
pub(crate) mod timing;

mod layers;
mod memo;
mod progress;
mod queue;
pub(crate) mod realisation;
mod shared;
mod slots;
mod systems;
mod traversal;

pub use error::StepError;
pub use layers::{SharedLayer, packages};
pub use realisation::Realisation;
pub(crate) use systems::account_ids;
pub use systems::try_systems;
pub use traversal::{StepCount, stored_steps};
