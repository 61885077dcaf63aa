//! The recipe postgres-3node and its page, docs/postgres.md.

mod backups;
mod build;
pub(crate) mod database;
mod emulated;
mod failures;
mod layouts;
mod manual;
mod practice;
mod settings;
mod troubles;
pub(crate) mod writer;
