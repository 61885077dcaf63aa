//! Tests for the contents of node layers, partly validated with external tools.
#![allow(
    clippy::unwrap_used,
    reason = "a test ends where something is not as it must be"
)]

mod cards;
mod clients;
mod combinations;
mod common;
mod forwarding;
mod golden;
mod judges;
mod network;
mod networkd;
mod overrides;
mod pinned;
mod rights;
mod routing;
mod sshd;
mod state;
mod system;
mod walkthroughs;
