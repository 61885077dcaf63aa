//! The recipe postgres-3node and its page, docs/postgres.md.

mod backups;
mod build;
mod database;
mod emulated;
mod failures;
mod layouts;
mod manual;
mod practice;
mod settings;
mod troubles;
mod writer;
