//! Raspberry Pi tests.

mod cards;
mod clocks;
mod device_trees;
mod hardware;
mod held_kernel;
mod late_peer;
mod pi_4;
mod raspberry_pis;
mod unreachable;
mod wifi;
