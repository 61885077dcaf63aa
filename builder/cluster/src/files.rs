//! Files from the recipe's `[[file]]` sections, and the contents of files that the recipe
//! references.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use crate::lower_layers::LowerLayers;
use bytes::Bytes;
use imgbuild_base::{Kind, TreePath};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::content::{check, is_open_key};
use imgbuild_recipe::resolved::{ContentSource, Node, UserFile};
use imgbuild_recipe::values::SourcePath;
use std::collections::{BTreeMap, BTreeSet};

/// Contents of the files that the recipe references.
#[derive(Clone, Debug, Default)]
pub struct RecipeFiles(BTreeMap<SourcePath, Bytes>);

impl RecipeFiles {
    pub const fn new(read: BTreeMap<SourcePath, Bytes>) -> Self {
        Self(read)
    }

    /// Returns the contents of the file at `path`, if it was read.
    pub fn get(&self, path: &SourcePath) -> Option<&Bytes> {
        self.0.get(path)
    }

    /// Returns the paths of the recipe's private keys that would be world-readable on their nodes.
    pub fn open_keys(&self, recipe: &Recipe) -> BTreeSet<TreePath> {
        recipe
            .nodes
            .iter()
            .flat_map(|node| &node.system.files)
            .filter(|file| {
                let content = self.content(&file.content).unwrap_or_default();
                is_open_key(&file.path, file.mode, &content)
            })
            .map(|file| file.path.clone())
            .collect()
    }

    /// Resolves a section's content.
    pub(crate) fn content(&self, content: &ContentSource) -> Result<Bytes, ComposeNodeError> {
        match content {
            ContentSource::Text(text) => Ok(Bytes::from(text.clone())),
            ContentSource::Source(path) => self
                .get(path)
                .cloned()
                .ok_or_else(|| ComposeNodeError::Source(path.clone())),
        }
    }
}

/// Adds the recipe's files to a node's layer. Must run after all generated files have been added.
pub(crate) fn add(
    layer: &mut LayerTree,
    node: &Node,
    below: &LowerLayers,
    sources: &RecipeFiles,
) -> Result<(), ComposeNodeError> {
    for file in &node.system.files {
        check_place(layer, node, file, below)?;
        // A directory in this layer hides the owner and mode of the lower one, so copy them.
        for dir in file.path.ancestors() {
            if let Some(meta) = below.meta(&dir) {
                layer.directory_as(dir, meta);
            }
        }
        let owner = below.owner(file.user.as_str(), file.group.as_str())?;
        let content = sources.content(&file.content)?;
        // Inline text was already validated when the recipe was loaded.
        if let Some(source) = file.content.source() {
            check(&file.path, file.mode, &content).map_err(|problem| {
                ComposeNodeError::FileContent {
                    path: file.path.clone(),
                    file: source.clone(),
                    problem,
                }
            })?;
        }
        layer.file(file.path.as_str(), file.mode.bits(), owner, content)?;
    }
    Ok(())
}

/// Rejects recipe-chosen paths for generated files that already exist in the system. A file in the
/// layer would hide the existing entry and everything under it.
pub(crate) fn check_named(
    recipe: &Recipe,
    node: &Node,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let dir = node.pki.layout.dir();
    let certificates = node
        .certificates()
        .into_iter()
        .flat_map(|pair| [&pair.cert, &pair.key])
        .chain([&node.pki.files.ca]);
    let mut paths = Vec::new();
    for name in certificates {
        paths.push(dir.join(&name.to_string())?);
    }
    for client in &recipe.pki.clients {
        let place = client.place.iter();
        for place in place.filter(|place| place.nodes.contains(&node.name)) {
            paths.push(place.dir.join(&format!("{}.crt", client.name))?);
            paths.push(place.dir.join(&format!("{}.key", client.name))?);
        }
    }
    for server in recipe.pki.servers_of(&node.name) {
        paths.push(server.place.dir.join(&format!("{}.crt", server.name))?);
        paths.push(server.place.dir.join(&format!("{}.key", server.name))?);
    }
    for path in paths {
        check_ancestors(&path, below)?;
        if below.kind(&path).is_some() {
            return Err(ComposeNodeError::Taken(path, "a certificate's file"));
        }
    }
    let member = node.member();
    if let Some(path) = member.and_then(|member| member.etcd.config_path.as_ref()) {
        check_ancestors(path, below)?;
        // Debian's etcd package ships this file specifically to be overwritten.
        if path.as_str() != "etc/default/etcd" && below.kind(path).is_some() {
            return Err(ComposeNodeError::Taken(
                path.clone(),
                "etcd's configuration",
            ));
        }
    }
    Ok(())
}

/// Checks that all existing ancestors of `path` are directories.
fn check_ancestors(path: &TreePath, below: &LowerLayers) -> Result<(), ComposeNodeError> {
    let through = path.ancestors().find_map(|dir| match below.kind(&dir)? {
        Kind::Directory => None,
        other => Some((dir, other.describe())),
    });
    match through {
        None => Ok(()),
        Some((dir, kind)) => Err(ComposeNodeError::Through(path.clone(), dir, kind)),
    }
}

fn check_place(
    layer: &LayerTree,
    node: &Node,
    file: &UserFile,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let path = &file.path;
    let bin = node.programs().map(|(_, bin_dir)| bin_dir);
    let program = bin.is_some_and(|bin| path.parent().as_ref() == Some(bin))
        && matches!(path.name(), "etcd" | "etcdctl" | "etcdutl");
    if program || layer.has(path) {
        return Err(ComposeNodeError::BuildersFile(path.clone()));
    }
    check_ancestors(path, below)?;
    match below.kind(path) {
        None => Ok(()),
        Some(Kind::Directory) => Err(ComposeNodeError::IsDirectory(path.clone())),
        Some(_) if file.replace => Ok(()),
        Some(_) => Err(ComposeNodeError::Exists(path.clone())),
    }
}
