//! Creates and updates [locks](crate::lock).
//!
//! [`create`] is the entry point. It uses [`resolve`] for Debian's packages, and the
//! `pin_*` modules for all other inputs.

pub mod create;
mod error;
pub mod following;
mod held_kernel;
pub(crate) mod host_client;
mod indexes;
mod kept_packages;
pub mod missing_pins;
mod pin_content;
mod pin_etcd;
mod pin_go;
pub mod pin_ids;
mod pin_image;
pub mod promotion;
mod repositories;
pub mod resolve;
mod resolve_machine;
mod stopped_scripts;
pub mod update_policy;

pub use error::{InReleaseError, LockingError};
