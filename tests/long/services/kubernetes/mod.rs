//! The recipe kubernetes-3node.

mod build;
mod cluster;
mod conformance;
mod emulated;
mod operations;
