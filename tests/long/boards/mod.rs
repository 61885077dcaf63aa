//! Raspberry Pi tests.

mod clocks;
mod device_trees;
mod hardware;
mod held_kernel;
mod late_peer;
mod raspberry_pis;
