//! Nodes and etcd members that run directly on the host, without QEMU, and their clients.

pub mod client;
pub mod containers;
pub mod data_disks;
pub mod every_key;
pub mod file_disks;
pub mod first_year;
pub mod founding;
pub mod key_holders;
pub mod load;
pub mod loopback;
pub mod namespaces;
pub mod past;
pub mod programs;
pub mod sandbox;
pub mod sequences;
pub mod small_members;
pub mod systems;
