//! Creates, verifies and uses releases.
//!
//! [`release`] creates a publishable directory, and [`verify`] checks one against its own metadata. A second
//! builder adds a signature with [`countersign`]. [`import`] takes a build's shared parts from a release, and
//! [`follow`] a lock's pins. The file formats are defined in [`imgbuild_attest`].

pub mod countersign;
mod difference;
pub mod follow;
pub mod import;
pub mod release;
mod signed_release;
pub mod verify;
