//! Tests the guarantees in docs/security.md against real etcd members and SSH servers.

mod claims;
mod model;
mod peer_port;
