//! A recipe's text and where it is from.

use std::path::PathBuf;

/// A recipe that was found, not yet read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecipeSource {
    /// Its name: the file's name without `.toml`.
    pub name: String,
    pub origin: RecipeOrigin,
    pub text: String,
}

/// Where a recipe is from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecipeOrigin {
    File(PathBuf),
    /// Built into the program.
    Builtin {
        /// Its lock, also built in.
        lock: &'static str,
    },
}
