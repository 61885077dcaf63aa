//! Kernel upgrades, and upgrades of nodes built by released versions.

mod aging;
mod every_release;
mod keep_state;
mod kernels;
mod released;
mod services;
mod space;
mod transfers;
