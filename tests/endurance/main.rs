//! What takes too long for every change: `make test-long`. docs/contributing/tests.md lists what only
//! these tests prove.
#![allow(
    clippy::print_stderr,
    reason = "what a machine's answers took is shown where a test fails"
)]
#![allow(
    clippy::unwrap_used,
    reason = "a test ends where something is not as it must be"
)]

#[path = "../support/mod.rs"]
mod support;

mod clocks;
mod clouds;
mod compiled;
mod dns;
mod failing;
mod fleet;
mod kernels;
mod latecomer;
mod networks;
mod newcomers;
mod non_members;
mod older;
mod packages;
mod platforms;
mod pods;
mod power;
mod raspberry_pis;
mod replay;
mod screens;
mod secured;
mod walkthroughs;
