//! New kernels, and nodes that released versions built.

mod kernels;
mod released;
