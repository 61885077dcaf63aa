//! Full compilations and installations, interrupted builds, third-party repositories, and caches in
//! object storage.

mod architectures;
mod compiled;
mod etcdctl;
mod install;
mod interruptions;
mod object_storage;
mod oracle;
mod repositories;
mod reproduce;
