//! Nodes and clusters booted in QEMU.

pub mod bit_flips;
pub mod board;
pub mod boot_slots;
pub mod cluster;
pub mod console;
pub mod live_changes;
pub mod local_users;
pub mod plain_debian;
pub mod platform;
pub mod power_cut;
pub mod qemu;
pub mod screen;
pub mod secured_node;
pub mod static_pod;
pub mod walkthrough;
pub mod write_log;
