//! Full compilations, and caches in object storage.

mod compiled;
mod object_storage;
