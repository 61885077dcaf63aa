//! The recipe postgres-3node and its page, docs/postgres.md.

mod backups;
mod build;
mod database;
mod emulated;
mod failures;
mod manual;
mod settings;
mod writer;
