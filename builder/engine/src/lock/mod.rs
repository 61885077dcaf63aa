//! The lock file, which pins every input of a recipe.
//!
//! A lock is a TOML file next to its recipe. It contains paths and hashes, but no hosts except
//! those in the recipe's `[[repository]]` sections, since only the content of an input matters and
//! not its origin. [`Lock::parse`] reads a lock, [`create`] builds a new one using [`resolve`], and
//! [`diff`] compares two.

pub(crate) mod host_client;
pub(crate) mod selection;

mod content;
pub mod create;
pub mod diff;
mod error;
mod format;
mod held_kernel;
mod ids;
mod indexes;
mod locking;
mod older_packages;
pub(crate) mod own_packages;
mod pin_content;
mod pin_go;
pub mod pin_ids;
mod pin_image;
mod repositories;
pub mod resolve;
mod script_problem;
mod sets;
pub mod update_policy;

pub use content::{ContentLock, LockedBlob, LockedDownload, LockedImage};
pub use error::LockError;
pub use format::{Debian, EtcdLock, Lock};
pub use ids::{LockedIds, PinnedIds};
pub use locking::{InReleaseError, LockingError};
pub use script_problem::ScriptProblem;
