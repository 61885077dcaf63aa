//! The recipe kubernetes-3node.

pub(crate) mod build;
pub(crate) mod cluster;
mod conformance;
mod emulated;
mod operations;
mod restore;
mod worker_keys;
