//! Provides the result of a single step.
//!
//! [`Realisation`] gets each result from memory, from the store, or by running the step under the
//! store's lock for its key. [`graph`](crate::graph) decides which steps run and in which order,
//! and the steps themselves are defined in [`steps`](crate::steps).

pub(crate) mod error;
pub(crate) mod fetching;
mod memo;
pub(crate) mod package_download;
pub(crate) mod packed_tree;
pub(crate) mod realisation;
mod slots;
pub(crate) mod timing;

pub use error::StepError;
pub use fetching::fetch_into_store;
pub use realisation::Realisation;
