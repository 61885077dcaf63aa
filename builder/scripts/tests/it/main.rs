//! Differential tests. The interpreter is compared with dash and the real commands, and whole
//! installations are compared with mmdebstrap, which actually runs the scripts.
#![allow(
    clippy::unwrap_used,
    reason = "a test ends where something is not as it must be"
)]

mod dash;
mod endless;
mod oracle;
