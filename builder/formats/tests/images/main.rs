//! Tests that validate virtual machine disk images with external tools.
//!
//! The pinned digests change only when an image does. Earlier releases can then no longer be
//! reproduced, which must be noted in the changelog.

#![allow(clippy::unwrap_used)]

mod ova;
mod pinned;
mod qcow2;
mod support;
mod vhd;
mod vhdx;
mod vmdk;
