//! Architecture checks that analyse the source tree.
//!
//! - [`modules`] builds the dependency graphs of a crate's files and top-level modules, using
//!   [`names`] for name resolution.
//! - [`circles`] finds dependency cycles in these graphs.
//! - [`layers`] checks the crates' manifests against the diagram at the top of the workspace
//!   manifest.
//!
//! Nothing depends on this crate. Its `workspace` test runs the checks on this workspace.

pub mod circles;
pub mod layers;
pub mod modules;
mod names;
mod paths;
