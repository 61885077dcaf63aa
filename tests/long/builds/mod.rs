//! Full compilations, and caches in object storage.

mod compiled;
mod install;
mod object_storage;
