//! Architecture checks that analyse the source tree.
//!
//! - [`modules`] builds the dependency graph of a crate's files, using [`names`] for name
//!   resolution.
//! - [`circles`] finds dependency cycles between files.
//! - [`layers`] checks the crates' manifests against the diagram at the top of the workspace
//!   manifest.
//!
//! Nothing depends on this crate. Its `workspace` test runs the checks on this workspace.

pub mod circles;
pub mod layers;
pub mod modules;
mod names;
mod paths;
