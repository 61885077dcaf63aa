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
