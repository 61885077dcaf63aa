//! JSON output of the commands about the program itself.

use schemars::JsonSchema;
use serde::Serialize;
use std::path::PathBuf;

/// An available recipe.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Recipe {
    /// The name for `--recipe`.
    pub(crate) name: String,
    /// Its file, or `built in`.
    pub(crate) origin: String,
    /// A short description.
    pub(crate) about: String,
}

/// A new recipe.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Init {
    /// Its file.
    pub(crate) path: PathBuf,
    /// The name of the recipe and of the cluster.
    pub(crate) name: String,
    /// Number of nodes.
    pub(crate) nodes: usize,
}

/// The update of a copied built-in recipe.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct UpdatedCopy {
    /// The copy's recipe file.
    pub(crate) path: PathBuf,
    /// The name of the built-in recipe.
    pub(crate) from: String,
    /// If true, nothing was written.
    pub(crate) dry_run: bool,
    /// The files that have changed in the built-in recipe. Empty if the copy is up to date.
    pub(crate) files: Vec<CopyFile>,
}

/// A file of a copied recipe.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CopyFile {
    /// Its path in the copy.
    pub(crate) path: PathBuf,
    /// Its treatment.
    pub(crate) action: CopyFileAction,
}

/// The treatment of a file in a copied recipe.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum CopyFileAction {
    /// It is new.
    Add,
    /// It was untouched, and gets the new version.
    Replace,
    /// It was edited or deleted. The new version has the same path plus `.new`.
    Keep,
    /// The built-in recipe no longer has it. It is not deleted.
    Retire,
}

/// A completion script.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Completions {
    /// The target shell.
    pub(crate) shell: String,
    /// Its text.
    pub(crate) script: String,
}

/// Manual pages.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Man {
    /// The files, sorted.
    pub(crate) pages: Vec<PathBuf>,
}

/// A generated reference. One of its fields is non-null.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub(crate) struct Reference {
    /// The text, as Markdown.
    pub(crate) markdown: Option<String>,
    /// The JSON Schema (`--schema`).
    pub(crate) schema: Option<serde_json::Value>,
}

/// A plain-text reply.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct TextAnswer {
    /// The text; may span several lines.
    pub(crate) text: String,
}
