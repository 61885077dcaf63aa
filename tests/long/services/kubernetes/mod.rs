//! The recipe kubernetes-3node.

mod build;
mod cluster;
mod emulated;
mod operations;
