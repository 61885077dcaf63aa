//! Digests of the local files in a node's layer, which let `imgbuild why` report their changes.

use imgbuild_base::{Digest, Hasher, Kind};
use imgbuild_cluster::{ContentResolver, RecipeFiles, Scope};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ContentSource, FileContent, Node};
use std::collections::BTreeMap;

/// Returns the digests of the node's world-readable files, trees and units, by source path.
/// Templates are rendered without their secrets.
pub(super) fn public_digests(
    sources: &RecipeFiles,
    recipe: &Recipe,
    node: &Node,
) -> BTreeMap<String, String> {
    let contents = ContentResolver::masked(sources, recipe, Scope::Node(node));
    let files = || (node.system.files.iter()).filter(|file| file.mode().is_public());
    let units = (node.system.units.iter()).filter_map(|unit| unit.action.content());
    let singles = files().filter_map(|file| file.content.data()).chain(units);
    let singles = singles.filter_map(|content| {
        if let ContentSource::Source(path) = content {
            return Some((path.to_string(), sources.digest(path)?.to_string()));
        }
        let (path, data) = (content.source()?, contents.resolve(content).ok()?);
        (!data.uses_secrets).then(|| (path.to_string(), Digest::of(&data.bytes).to_string()))
    });
    let trees = files().filter_map(|file| {
        let FileContent::Tree(path) = &file.content else {
            return None;
        };
        let mut hasher = Hasher::new();
        for entry in contents.entries(file).ok()? {
            let content = match &entry.kind {
                Kind::File(body) => format!("file {}", body.digest()),
                Kind::Symlink(target) => format!("link {target}"),
                Kind::Directory | Kind::CharDevice { .. } => String::new(),
            };
            hasher
                .field(entry.path.as_str())
                .field(entry.mode.to_string())
                .field(content);
        }
        Some((format!("{path}/"), hasher.finish().to_string()))
    });
    singles.chain(trees).collect()
}
