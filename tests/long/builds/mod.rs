//! Full compilations, and caches in object storage.

mod architectures;
mod compiled;
mod etcdctl;
mod install;
mod object_storage;
mod reproduce;
