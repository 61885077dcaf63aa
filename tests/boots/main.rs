//! `make test`: a cluster of virtual machines and a cluster of Raspberry Pis boot in QEMU.
#![allow(clippy::print_stderr, reason = "shown when a test fails")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

#[path = "../support/mod.rs"]
mod support;

mod raspberry_pis;
mod virtual_machines;
