//! The lock: every input of a recipe, pinned.
//!
//! A lock is a TOML file next to its recipe. It holds paths and hashes, and no hosts but those that the
//! recipe names in `[[repository]]`: where bytes come from does not matter, only what they are. [`Lock::parse`] reads it, [`create`] makes a new one with what
//! [`resolve`] finds, [`diff`] says how two differ.

pub(crate) mod selection;

pub mod create;
pub mod diff;
mod error;
mod format;
mod held_kernel;
mod indexes;
mod locking;
pub(crate) mod own_packages;
mod repositories;
pub mod resolve;
mod sets;

pub use error::LockError;
pub use format::{Debian, EtcdLock, Lock, ScriptProblem};
pub use locking::{InReleaseError, LockingError};
