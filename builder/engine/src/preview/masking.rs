//! Decides which lines of a node's files may be shown.
//!
//! The layer is composed from a recipe without its passwords, and with placeholders for the secrets in
//! templates. That is done twice, with different stand-ins for all other secrets: a line that differs
//! depends on one, and is hidden. The owner's private files do not mark their secrets, so they are
//! hidden entirely.

use super::stand_ins::{self, StandIns};
use crate::images::stack::LayerStack;
use crate::output::gitignore::is_ignored_by_git;
use crate::project::Project;
use crate::project::private::PrivateInputs;
use crate::project::request::BuildRequest;
use imgbuild_base::{AnyError, Entry, Failure, Kind, Tree, TreePath, credentials};
use imgbuild_cluster::SHADOW;
use imgbuild_cluster::secrets::holds_secret;
use imgbuild_recipe::resolved::{ContentSource, FileContent, Node};
use imgbuild_recipe::values::SourcePath;
use std::collections::BTreeSet;

pub const HIDDEN: &str = "<hidden>";

/// The permission that lets everyone read a file.
const WORLD_READABLE: u16 = 0o004;

#[derive(Debug)]
pub struct MaskedLayer {
    variants: [Tree; 2],
    hidden: BTreeSet<TreePath>,
    /// Whether the scripts of packages were given answers, which may be passwords.
    has_answers: bool,
}

impl MaskedLayer {
    pub(super) fn compose(
        request: &BuildRequest,
        stand_ins: &StandIns,
        stack: &LayerStack,
        node: &Node,
    ) -> Result<Self, AnyError> {
        let mut project = request.project.clone();
        project.recipe = project.recipe.masked();
        let node = project
            .recipe
            .nodes
            .iter()
            .find(|masked| masked.name == node.name);
        let node = node.ok_or_else(|| Failure::Other.error("the node is not in the recipe"))?;
        let compose = |variant: u8| {
            let mut sources = request.sources().clone().with_render_cache();
            if let Some(path) = stand_ins::find_upload_credentials(&project.recipe) {
                let value = stand_ins::make_value(&[variant]);
                sources.insert(path.clone(), format!("key:{value}").into());
            }
            let (secret, stand_ins) = (stand_ins::secret(variant), stand_ins.vary(variant));
            let composer = stand_ins.composer(request, &project, &secret, &sources)?;
            Ok::<_, AnyError>(stack.masked_node_layer(&project, &composer, node)?)
        };
        let variants = [compose(1)?, compose(2)?];
        Ok(Self {
            hidden: list_private_files(&project, node, &variants[0]),
            has_answers: !node.system.base.debconf.is_empty(),
            variants,
        })
    }

    /// Returns a file of the node layer, or a public one. Its content must not be shown.
    pub fn find(&self, path: &TreePath) -> Option<&Entry> {
        self.variants[0].get(path)
    }

    pub fn paths(&self) -> impl Iterator<Item = &TreePath> {
        self.variants[0].iter().map(|(path, _)| path)
    }

    /// Returns the text of one of these files, unless it is private or not text.
    pub fn text(&self, path: &TreePath) -> Option<String> {
        let read = |layer| as_text(Tree::file(layer, path.as_str())?);
        let (one, other) = (read(&self.variants[0])?, read(&self.variants[1])?);
        // Nothing in a stand-in for a certificate is worth showing.
        if self.hidden.contains(path) || one != other && one.starts_with("-----BEGIN ") {
            return None;
        }
        let others: BTreeSet<&str> = other.lines().collect();
        let lines = one
            .lines()
            .map(|line| if others.contains(line) { line } else { HIDDEN });
        let mut lines: Vec<&str> = lines.collect();
        lines.dedup_by(|a, b| *a == HIDDEN && *b == HIDDEN);
        let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
        Some(credentials::hide(&text))
    }

    /// Returns the text of a file in a shared layer or on the boot partition, under the same conditions.
    pub fn shared_text(&self, entry: &Entry, is_from_package: bool) -> Option<String> {
        let Kind::File(body) = &entry.kind else {
            return None;
        };
        let is_private =
            entry.meta.mode & WORLD_READABLE == 0 || is_from_package && self.has_answers;
        as_text(body.bytes())
            .filter(|_| !is_private)
            .map(credentials::hide)
    }
}

fn as_text(bytes: &[u8]) -> Option<&str> {
    let text = std::str::from_utf8(bytes).ok()?;
    (!text.contains('\0') && !text.contains("PRIVATE KEY")).then_some(text)
}

/// Returns the files that may have a secret in any of their lines.
fn list_private_files(project: &Project, node: &Node, layer: &Tree) -> BTreeSet<TreePath> {
    let inputs = PrivateInputs::of(project);
    let is_ignored =
        |path: &SourcePath| is_ignored_by_git(&project.resolve_path(&path.to_string()));
    let files = node.system.files.iter().map(|file| {
        let source = match &file.content {
            FileContent::Tree(tree) => Some(tree),
            content => content.data().and_then(ContentSource::source),
        };
        (file.path.clone(), file.content.data(), source)
    });
    let units = (node.system.units.iter().filter_map(|unit| unit.file()))
        .map(|(path, content)| (path, Some(content), content.source()));
    let mut private = BTreeSet::from_iter(TreePath::new(SHADOW));
    for (root, content, source) in files.chain(units) {
        let is_ignored = source.is_some_and(is_ignored);
        let entries =
            (layer.get(&root).map(|entry| (&root, entry)).into_iter()).chain(layer.below(&root));
        for (path, entry) in entries {
            let Kind::File(body) = &entry.kind else {
                continue;
            };
            let marks_secrets = matches!(
                content,
                Some(ContentSource::Template(_) | ContentSource::Secret(_))
            ) && holds_secret(layer, path.as_str());
            let is_closed = entry.meta.mode & WORLD_READABLE == 0 && !marks_secrets;
            if is_ignored || is_closed || inputs.find(None, body.bytes()).is_some() {
                private.insert(path.clone());
            }
        }
    }
    private
}
