//! Compares the interpreter with dash and the real commands. `tests/long/builds/oracle` compares
//! whole installations with mmdebstrap.
#![allow(
    clippy::unwrap_used,
    reason = "a test ends where something is not as it must be"
)]

mod dash;
mod endless;
mod leave_out;
mod text_tools;
