//! New kernels, and nodes that released versions built.

mod flaws;
mod kernels;
mod released;
