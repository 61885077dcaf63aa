//! Adds the recipe's `[[file]]` sections to a node's layer.

use crate::contents::{ContentResolver, FileEntry};
use crate::layer::LayerTree;
use crate::lower_layers::LowerLayers;
use crate::permissions::Permissions;
use crate::render::context::Scope;
use crate::sshd::SshdConfig;
use crate::{ComposeNodeError, RecipeFiles, secrets};
use imgbuild_base::{Kind, TreePath};
use imgbuild_recipe::content::check;
use imgbuild_recipe::resolved::{ContentSource, FileContent, Node, UserFile};
use imgbuild_recipe::{Recipe, managed_path};
use std::collections::BTreeSet;

/// Adds the recipe's files to a node's layer. Must run after all generated files have been added.
pub(crate) fn add(
    layer: &mut LayerTree,
    node: &Node,
    below: &LowerLayers,
    contents: &ContentResolver<'_>,
) -> Result<(), ComposeNodeError> {
    let mut files: Vec<&UserFile> = node.system.files.iter().collect();
    // A tree sets the owner of its directories, so it precedes the files that are added to them.
    files.sort_by_key(|file| &file.path);
    let mut added = BTreeSet::new();
    for file in files {
        for entry in contents.entries(file)? {
            if entry.kind != Kind::Directory && !added.insert(entry.path.clone()) {
                return Err(ComposeNodeError::FileTwice(entry.path));
            }
            check_destination(layer, node, file, &entry, below)?;
            check_content(file, &entry)?;
            if entry.follows_secrets {
                secrets::mark_file(layer, entry.path.as_str())?;
            }
            let Permissions { owner, mode } =
                Permissions::with_defaults(node, file, &entry, below)?;
            let FileEntry { path, kind, .. } = entry;
            // A directory in this layer hides the owner and mode of the lower one, so copy them.
            let itself = (kind == Kind::Directory).then(|| path.clone());
            for dir in path.ancestors().chain(itself) {
                if let Some(meta) = below.meta(&dir) {
                    layer.add_directory_with_meta(dir, meta);
                }
            }
            match kind {
                Kind::File(body) => layer.add_body(path, mode, owner, body)?,
                Kind::Symlink(target) => layer.add_link(path.as_str(), &target)?,
                Kind::Directory if !layer.contains(&path) => {
                    layer.add_directory(path.as_str(), mode, owner)?;
                }
                Kind::Directory => {}
                Kind::CharDevice { .. } => layer.add_whiteout(path)?,
            }
        }
    }
    Ok(())
}

/// Returns the errors in the content of a node's files that do not depend on the layers below.
/// Skips files that cannot be read or rendered.
pub fn find_content_errors(
    sources: &RecipeFiles,
    recipe: &Recipe,
    node: &Node,
) -> Vec<ComposeNodeError> {
    let contents = ContentResolver::masked(sources, recipe, Scope::Node(node));
    let mut errors = Vec::new();
    for file in &node.system.files {
        let entries = contents.entries(file).unwrap_or_default();
        errors.extend(
            entries
                .iter()
                .filter_map(|entry| check_content(file, entry).err()),
        );
    }
    errors.extend(SshdConfig::read(node, &contents).err());
    for path in recipe.snapshots.iter().flat_map(|it| &it.recipients) {
        errors.extend(crate::snapshots::read_recipients(path, sources).err());
    }
    errors
}

fn check_content(file: &UserFile, entry: &FileEntry) -> Result<(), ComposeNodeError> {
    let source = match &file.content {
        FileContent::Data(content) => content.source(),
        FileContent::Tree(tree) => Some(tree),
        FileContent::Link(_) | FileContent::Removed => None,
    };
    // Inline text was already validated when the recipe was loaded.
    let (Some(source), Kind::File(body)) = (source, &entry.kind) else {
        return Ok(());
    };
    check(&entry.path, entry.mode, body.bytes()).map_err(|problem| ComposeNodeError::FileContent {
        path: entry.path.clone(),
        file: source.clone(),
        // Templates are checked without their secrets, and `show` prints them too.
        problem: match file.content.data() {
            Some(ContentSource::Template(_)) => problem,
            _ if entry.mode.is_public() => problem,
            _ => problem.without_quotations(body.bytes()),
        },
    })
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
    for pair in recipe.pki.pairs_of(&node.name) {
        paths.extend([
            TreePath::new(&pair.cert_path())?,
            TreePath::new(&pair.key_path())?,
        ]);
    }
    for authority in &recipe.pki.authorities {
        paths.push(TreePath::new(&authority.bundle_path())?);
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
        // Certificates below /home stay in the layer, where a directory replaces the link.
        Kind::Symlink(_) if dir.as_str() == "home" => None,
        other => Some((dir, other.describe())),
    });
    match through {
        None => Ok(()),
        Some((dir, kind)) => Err(ComposeNodeError::Through(path.clone(), dir, kind)),
    }
}

fn check_destination(
    layer: &LayerTree,
    node: &Node,
    file: &UserFile,
    entry: &FileEntry,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let path = &entry.path;
    if let (FileContent::Tree(tree), Some((_, instead))) = (&file.content, managed_path(path)) {
        return Err(ComposeNodeError::ManagedPath {
            tree: tree.clone(),
            path: path.clone(),
            instead,
        });
    }
    if file.content == FileContent::Removed {
        return check_removable(layer, path, below);
    }
    let is_dir = entry.kind == Kind::Directory;
    let bin = node.etcd_binaries().map(|(_, bin_dir)| bin_dir);
    let program = bin.is_some_and(|bin| path.parent().as_ref() == Some(bin))
        && matches!(path.name(), "etcd" | "etcdctl" | "etcdutl");
    let is_taken = (layer.kind(path)).is_some_and(|kind| !is_dir || *kind != Kind::Directory);
    if program || is_taken {
        return Err(ComposeNodeError::BuildersFile(path.clone()));
    }
    check_ancestors(path, below)?;
    match below.kind(path) {
        None => Ok(()),
        Some(Kind::Directory) if is_dir => Ok(()),
        Some(Kind::Directory) => Err(ComposeNodeError::IsDirectory(path.clone())),
        Some(other) if is_dir => Err(ComposeNodeError::Through(
            file.path.clone(),
            path.clone(),
            other.describe(),
        )),
        Some(_) if file.replace => Ok(()),
        Some(_) => Err(ComposeNodeError::Exists(path.clone())),
    }
}

fn check_removable(
    layer: &LayerTree,
    path: &TreePath,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let is_needed = layer.contains(path)
        || path.as_str().contains("imgbuild")
        || path.as_str() == "etc/ssh/sshd_config";
    let why = match below.kind(path) {
        Some(Kind::Directory) => "it is a directory; add a [[file]] for each file in it",
        _ if is_needed => "imgbuild writes it; remove its [[file]]",
        None => "no package on the node contains it; correct the path, or remove its [[file]]",
        Some(_) => return Ok(()),
    };
    Err(ComposeNodeError::Remove(path.clone(), why))
}
