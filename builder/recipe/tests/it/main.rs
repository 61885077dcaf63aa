//! Integration tests for recipe resolution and error reporting.
#![allow(clippy::unwrap_used)]

mod common;
mod complete;
mod consistency;
mod disks;
mod downloads;
mod draft;
mod every_key;
mod extends;
mod find;
mod go_programs;
mod include;
mod locked;
mod machines;
mod mistakes;
mod network;
mod overrides;
mod packages;
mod physical;
mod programs;
mod protection;
mod public;
mod recipes;
mod secrets;
mod shipped;
mod suggestions;
mod system;
mod templates;
mod without_etcd;
