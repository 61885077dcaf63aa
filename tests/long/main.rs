//! `make test-long`: tests that are too slow for the gate. Each directory is a group.
#![allow(clippy::print_stderr, reason = "shown when a test fails")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

#[path = "../support/mod.rs"]
mod support;

mod artifacts;
mod boards;
mod builds;
mod clusters;
mod endurance;
mod hosts;
mod installs;
mod nodes;
mod operations;
mod pipelines;
mod platforms;
mod power;
mod secured;
mod sequences;
mod services;
mod upgrades;
mod walkthroughs;
