//! The format of the lock file, which pins every input of a recipe.
//!
//! A lock is a TOML file next to its recipe. It contains paths and hashes, but no hosts except
//! those in the recipe's `[[repository]]` sections, since only the content of an input matters and
//! not its origin. [`Lock::parse`] reads a lock, and [`diff`] compares two. New locks come from
//! [`locking`](crate::locking).

mod content;
pub mod diff;
mod error;
mod followed;
mod format;
mod future;
mod ids;
pub(crate) mod older_packages;
mod script_problem;
pub(crate) mod selection;
pub(crate) mod sets;
pub(crate) mod snapshots;

pub use content::{ContentLock, LockedBlob, LockedDownload, LockedImage, LockedProgram};
pub use error::LockError;
pub use followed::{FollowedNode, FollowedRelease};
pub use format::{Debian, EtcdLock, Lock};
pub use future::{first_valid_time, is_in_future};
pub use ids::{LockedIds, PinnedIds};
pub use script_problem::ScriptProblem;
