//! The files and directories next to the recipe that it references.

use crate::render::RenderedTemplate;
use bytes::Bytes;
use imgbuild_base::{Body, Digest, Kind, NodeName, TreePath};
use imgbuild_recipe::values::SourcePath;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// A node, a template, and the path of its `[[file]]` if the template reads that.
pub(crate) type RenderKey = (NodeName, SourcePath, Option<TreePath>);

/// Contents of the files that the recipe references.
#[derive(Clone, Debug, Default)]
pub struct RecipeFiles {
    files: BTreeMap<SourcePath, Body>,
    trees: BTreeMap<SourcePath, Vec<SourceEntry>>,
    /// Templates as rendered with masked secrets.
    rendered: Option<Arc<Mutex<BTreeMap<RenderKey, RenderedTemplate>>>>,
}

/// A file, directory or link in a directory that the recipe references.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceEntry {
    /// Relative to that directory; `None` for the directory itself.
    pub path: Option<TreePath>,
    pub kind: Kind,
    pub is_executable: bool,
    /// Searched for once, because many nodes may get the file.
    pub has_private_key: bool,
}

impl RecipeFiles {
    pub fn new(files: BTreeMap<SourcePath, Bytes>) -> Self {
        Self {
            files: files
                .into_iter()
                .map(|(path, bytes)| (path, Body::new(bytes)))
                .collect(),
            ..Self::default()
        }
    }

    /// Adds or replaces a file.
    pub fn insert(&mut self, path: SourcePath, bytes: Bytes) {
        self.files.insert(path, Body::new(bytes));
    }

    /// Returns the files, without those in directories.
    pub fn iter(&self) -> impl Iterator<Item = (&SourcePath, &Bytes)> {
        self.files.iter().map(|(path, body)| (path, body.bytes()))
    }

    /// Returns the path of everything in the directories, relative to the recipe.
    pub fn list_tree_entries(&self) -> impl Iterator<Item = String> {
        self.trees.iter().flat_map(|(tree, entries)| {
            entries.iter().map(move |entry| match &entry.path {
                Some(inner) => format!("{tree}/{inner}"),
                None => tree.to_string(),
            })
        })
    }

    /// Renders each template only once for each node. From now on, the files must be used with a
    /// single recipe.
    pub fn with_render_cache(self) -> Self {
        Self {
            rendered: Some(Arc::default()),
            ..self
        }
    }

    pub(crate) fn find_rendered(&self, key: &RenderKey) -> Option<RenderedTemplate> {
        let all = self.rendered.as_ref()?.lock();
        all.unwrap_or_else(PoisonError::into_inner)
            .get(key)
            .cloned()
    }

    pub(crate) fn remember_rendered(&self, key: RenderKey, rendered: &RenderedTemplate) {
        if let Some(all) = &self.rendered {
            all.lock()
                .unwrap_or_else(PoisonError::into_inner)
                .insert(key, rendered.clone());
        }
    }

    /// Returns the digest of the file at `path`, which is computed once.
    pub fn digest(&self, path: &SourcePath) -> Option<Digest> {
        self.files.get(path).map(Body::digest)
    }

    /// Sets the directories. Each lists parents before their entries.
    pub fn with_trees(self, trees: BTreeMap<SourcePath, Vec<SourceEntry>>) -> Self {
        Self { trees, ..self }
    }

    /// Returns the contents of the file at `path`, if it was read.
    pub fn get(&self, path: &SourcePath) -> Option<&Bytes> {
        self.files.get(path).map(Body::bytes)
    }

    /// Returns the entries of the directory at `path`, if it was read.
    pub fn tree(&self, path: &SourcePath) -> Option<&[SourceEntry]> {
        self.trees.get(path).map(Vec::as_slice)
    }
}
