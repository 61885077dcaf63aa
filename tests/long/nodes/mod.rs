//! Single-node tests: firmware, displays, ssh, packages and overlay archives.

mod carrying;
mod data_in_ram;
mod debian;
mod disks;
mod engines;
mod etcd_disk;
mod firmware;
mod how_to;
mod many_layers;
mod network;
mod office_link;
mod overlays;
mod packages;
mod screens;
mod services;
mod ssh;
mod sshd_settings;
mod state;
mod workloads;
