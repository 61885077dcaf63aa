//! Servers on loopback that imgbuild downloads from or uploads to.

pub mod apt_repository;
pub mod cache_storage;
pub mod debian_archive;
pub mod github;
pub mod go_downloads;
pub mod go_proxy;
pub mod http;
pub mod internet;
pub mod minio;
pub mod object_storage;
pub mod port;
pub mod snapshot;
pub mod wire;
