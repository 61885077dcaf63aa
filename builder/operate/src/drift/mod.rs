//! The ways in which running nodes differ from a recipe that has not been deployed.

pub mod moved_nodes;
pub mod running_etcd;
