//! The promises of docs/security.md, tried on real etcd members and ssh servers.

mod claims;
mod cluster;
mod leak;
mod model;
mod peer_port;
