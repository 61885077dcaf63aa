//! Creates and verifies releases.
//!
//! [`release`] creates a publishable directory, and [`verify`] checks one against its own metadata.
//! The file formats are defined in [`imgbuild_attest`].

pub mod import;
pub mod release;
pub mod verify;
