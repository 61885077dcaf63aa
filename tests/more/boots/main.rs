//! `make test-more`: tests that boot single nodes in QEMU.
#![allow(clippy::print_stderr, reason = "shown when a test fails")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

#[path = "../../support/mod.rs"]
mod support;

mod deploy;
mod node_access;
mod raspberry_pi;
mod run;
mod screen;
mod system;
