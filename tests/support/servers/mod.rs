//! Servers on loopback that imgbuild downloads from or uploads to.

pub mod apt_repository;
pub mod cache_storage;
pub mod debian_archive;
pub mod http;
pub mod object_storage;
pub mod snapshot;
