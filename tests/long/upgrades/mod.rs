//! Kernel upgrades, and upgrades of nodes built by released versions.

mod flaws;
mod kernels;
mod released;
