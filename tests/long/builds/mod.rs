//! Slow tests of building: compilers, maintainer scripts, repositories, the store and caches.

mod architectures;
mod bad_connection;
mod cache;
mod compiled;
mod debian_server;
mod diff;
mod etcd_releases;
mod etcdctl;
mod install;
mod interruptions;
mod mixed;
mod object_storage;
mod oracle;
mod overrides;
mod repositories;
mod reproduce;
mod scripts;
mod sizes;
mod store;
