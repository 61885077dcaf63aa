//! The metadata documents of a published release. This crate does no file I/O.
//!
//! A release is a directory whose files form a chain of trust. From the outside in:
//!
//! - [`Sums`], the content of `SHA256SUMS`, lists the digest of every file. It is signed with a
//!   [`SigningKey`] and can be verified with just the [`PublicKey`] ([`sign`]).
//! - [`Manifest`] describes each image's partitions, boot files and layers.
//! - [`sbom`] lists the packages, Go modules and firmware in the images, with their licences.
//! - [`provenance`] records the release's inputs and builder, in an [`Envelope`].
//!
//! The last two both identify inputs as [`Material`]s derived from the lock, so they can be
//! compared with the lock and with each other.
//!
//! All output is deterministic: the same release always has the same bytes.

pub mod dsse;
mod file;
pub mod licence;
pub mod manifest;
mod material;
pub mod provenance;
pub mod sbom;
pub mod sign;
mod sums;

pub use dsse::Envelope;
pub use file::{FileRecord, Layout, ReleasePath, ReleasePathError};
pub use manifest::Manifest;
pub use material::{Material, MaterialKind};
pub use sign::{PublicKey, SigningKey};
pub use sums::{Sums, SumsError};

use serde::Serialize;

/// Serialises a value as pretty-printed JSON with a trailing newline.
///
/// # Errors
/// Never fails for this crate's types, but may for others.
pub fn json(value: &impl Serialize) -> serde_json::Result<String> {
    let mut text = serde_json::to_string_pretty(value)?;
    text.push('\n');
    Ok(text)
}
