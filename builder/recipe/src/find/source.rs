//! A recipe's text and origin.

use std::path::PathBuf;

/// A recipe that has been found but not yet parsed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecipeSource {
    /// The file name without `.toml`.
    pub name: String,
    pub origin: RecipeOrigin,
    pub text: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecipeOrigin {
    File(PathBuf),
    /// Embedded in the binary.
    Builtin {
        /// The embedded lock file.
        lock: &'static str,
    },
}
