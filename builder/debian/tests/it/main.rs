//! Tests for packages, signed releases and resolution, checked against dpkg, gpg and apt.
#![allow(
    clippy::unwrap_used,
    reason = "a test ends where something is not as it must be"
)]

mod apt;
mod deb;
mod release;
mod resolve;
