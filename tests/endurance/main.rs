//! What takes too long for every change: `make test-long`. Some of it has a smaller form among the other
//! tests; Raspberry Pi boards, power cuts and the node of many packages have none.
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
mod failing;
mod fleet;
mod kernels;
mod latecomer;
mod networks;
mod newcomers;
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
