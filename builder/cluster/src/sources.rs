//! The files and directories next to the recipe that it references.

use bytes::Bytes;
use imgbuild_base::{Kind, TreePath};
use imgbuild_recipe::values::SourcePath;
use std::collections::BTreeMap;

/// Contents of the files that the recipe references.
#[derive(Clone, Debug, Default)]
pub struct RecipeFiles {
    files: BTreeMap<SourcePath, Bytes>,
    trees: BTreeMap<SourcePath, Vec<SourceEntry>>,
}

/// A file, directory or link in a directory that the recipe references.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceEntry {
    /// Relative to that directory; `None` for the directory itself.
    pub path: Option<TreePath>,
    pub kind: Kind,
    pub is_executable: bool,
}

impl RecipeFiles {
    pub const fn new(files: BTreeMap<SourcePath, Bytes>) -> Self {
        Self {
            files,
            trees: BTreeMap::new(),
        }
    }

    /// Sets the directories. Each lists parents before their entries.
    pub fn with_trees(self, trees: BTreeMap<SourcePath, Vec<SourceEntry>>) -> Self {
        Self { trees, ..self }
    }

    /// Returns the contents of the file at `path`, if it was read.
    pub fn get(&self, path: &SourcePath) -> Option<&Bytes> {
        self.files.get(path)
    }

    /// Returns the entries of the directory at `path`, if it was read.
    pub fn tree(&self, path: &SourcePath) -> Option<&[SourceEntry]> {
        self.trees.get(path).map(Vec::as_slice)
    }
}
