//! JSON output of `secret`. It never includes the secret itself.

use schemars::JsonSchema;
use serde::Serialize;
use std::path::PathBuf;

/// A secret that was read or written.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Secret {
    /// Its file.
    pub(crate) path: PathBuf,
    /// The secret's fingerprint, also recorded in `build.json`.
    pub(crate) fingerprint: String,
    /// Whether the file is encrypted.
    pub(crate) encrypted: bool,
}

/// A secret that was split into parts.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Parts {
    /// The secret's fingerprint.
    pub(crate) fingerprint: String,
    /// Number of parts needed to restore the secret.
    pub(crate) needed: u8,
    /// The files containing the parts.
    pub(crate) parts: Vec<PathBuf>,
}

/// A key that is derived from the secret, or the value of a `[[secret]]`.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct DerivedKey {
    /// The file that it was written to; null without `--out`.
    pub(crate) path: Option<PathBuf>,
    /// The key itself; null with `--out`.
    pub(crate) key: Option<String>,
}
