//! Decides which lines of a node's files, or of the admin bundle, may be shown.
//!
//! The layer is composed from a recipe without its passwords and private variables, and with placeholders for the
//! secrets in templates. That is done twice, with different stand-ins for all other secrets: a line that differs
//! depends on one, and is hidden. The owner's private files do not mark their secrets, so they are hidden entirely.

use super::private::{HIDDEN, PrivateSources};
use super::request::PreviewRequest;
use super::stand_ins;
use crate::images::stack::LayerStack;
use crate::project::Project;
use crate::project::private::PrivateInputs;
use imgbuild_base::{AnyError, Entry, Failure, Kind, Tree, TreePath, credentials};
use imgbuild_cluster::secrets::holds_secret;
use imgbuild_cluster::{Composer, SHADOW, STATE_INVENTORY};
use imgbuild_recipe::resolved::{ContentSource, FileContent, Node};
use imgbuild_recipe::values::SourcePath;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The permission that lets everyone read a file.
const WORLD_READABLE: u16 = 0o004;

/// A file or a tree that the recipe puts at a path.
struct Section<'a> {
    root: TreePath,
    content: Option<&'a ContentSource>,
    source: Option<&'a SourcePath>,
}

impl<'a> Section<'a> {
    fn of_file(root: TreePath, content: &'a ContentSource) -> Self {
        Self {
            root,
            content: Some(content),
            source: content.source(),
        }
    }
}

#[derive(Debug)]
pub struct MaskedLayer<'a> {
    variants: [Tree; 2],
    /// The files that may have a secret in any of their lines.
    closed: BTreeSet<TreePath>,
    /// The path and the source of each section that has one.
    sources: Vec<(TreePath, PathBuf)>,
    private: &'a PrivateSources,
    /// Whether the scripts of packages were given answers, which may be passwords.
    has_answers: bool,
}

impl<'a> MaskedLayer<'a> {
    pub(super) fn of_node(
        source: &'a PreviewRequest,
        stack: &LayerStack,
        node: &Node,
    ) -> Result<Self, AnyError> {
        let variants = compose_variants(source, |project, composer| {
            let masked = project.recipe.nodes.iter().find(|it| it.name == node.name);
            let node =
                masked.ok_or_else(|| Failure::Other.error("the node is not in the recipe"))?;
            Ok(stack.masked_node_layer(project, composer, node)?)
        })?;
        let files = node.system.files.iter().map(|file| Section {
            root: file.path.clone(),
            content: file.content.data(),
            source: match &file.content {
                FileContent::Tree(tree) => Some(tree),
                content => content.data().and_then(ContentSource::source),
            },
        });
        let units = node.system.units.iter().filter_map(|unit| unit.file());
        let units = units.map(|(path, content)| Section::of_file(path, content));
        let has_marks = |layer: &Tree, path: &str| holds_secret(layer, path);
        let mut layer = Self::new(source, variants, files.chain(units), has_marks);
        // The inventory has the digests of private files, which could confirm a guess.
        layer.closed.extend(
            [SHADOW, STATE_INVENTORY]
                .into_iter()
                .flat_map(TreePath::new),
        );
        layer.has_answers = !node.system.base.debconf.is_empty();
        Ok(layer)
    }

    pub(super) fn of_admin_bundle(source: &'a PreviewRequest) -> Result<Self, AnyError> {
        let variants = compose_variants(source, |_, composer| Ok(composer.masked_admin_bundle()?))?;
        let files = source.request.project.recipe.admin_files.iter();
        let files = files.map(|file| Section::of_file(file.path.clone(), &file.content));
        let has_marks = |bundle: &Tree, path: &str| {
            let text = bundle.file(path).and_then(|bytes| as_text(bytes));
            text.is_some_and(|text| text.contains("<hidden:"))
        };
        Ok(Self::new(source, variants, files, has_marks))
    }

    /// `has_marks` tells whether a template has put placeholders into a file.
    fn new<'s>(
        source: &'a PreviewRequest,
        variants: [Tree; 2],
        sections: impl Iterator<Item = Section<'s>>,
        has_marks: impl Fn(&Tree, &str) -> bool,
    ) -> Self {
        let (project, layer) = (&source.request.project, &variants[0]);
        let inputs = PrivateInputs::of(project);
        let (mut closed, mut sources) = (BTreeSet::new(), Vec::new());
        for section in sections {
            let root = &section.root;
            let own = layer.get(root).map(|entry| (root, entry));
            for (path, entry) in own.into_iter().chain(layer.below(root)) {
                let Kind::File(body) = &entry.kind else {
                    continue;
                };
                let marks_secrets = matches!(
                    section.content,
                    Some(ContentSource::Template(_) | ContentSource::Secret(_))
                ) && has_marks(layer, path.as_str());
                let is_closed = entry.meta.mode & WORLD_READABLE == 0 && !marks_secrets;
                if is_closed || inputs.find(None, body.bytes()).is_some() {
                    closed.insert(path.clone());
                }
            }
            let file = section
                .source
                .map(|it| project.resolve_path(&it.to_string()));
            sources.extend(file.map(|file| (section.root, file)));
        }
        Self {
            variants,
            closed,
            sources,
            private: &source.private,
            has_answers: false,
        }
    }

    /// Returns a file of the node layer, or a public one. Its content must not be shown.
    pub fn find(&self, path: &TreePath) -> Option<&Entry> {
        self.variants[0].get(path)
    }

    pub fn paths(&self) -> impl Iterator<Item = &TreePath> {
        self.variants[0].iter().map(|(path, _)| path)
    }

    /// Whether nothing but the path of one of these files may be shown.
    pub fn is_private(&self, path: &TreePath) -> bool {
        let is_from_private = |(root, source): &(TreePath, PathBuf)| {
            let inner = std::path::Path::new(path.as_str()).strip_prefix(root.as_str());
            inner.is_ok_and(|it| {
                self.private
                    .contains(&PathBuf::from_iter(source.iter().chain(it)))
            })
        };
        self.closed.contains(path) || self.sources.iter().any(is_from_private)
    }

    /// Returns the text of one of these files, unless it is private or not text. It has a line for each of theirs.
    pub fn text(&self, path: &TreePath) -> Option<String> {
        let read = |layer| as_text(Tree::file(layer, path.as_str())?);
        let (one, other) = (read(&self.variants[0])?, read(&self.variants[1])?);
        // Nothing in a stand-in for a certificate is worth showing.
        if one != other && one.starts_with("-----BEGIN ") || self.is_private(path) {
            return None;
        }
        let others: BTreeSet<&str> = other.split_inclusive('\n').collect();
        let mask = |line| {
            if others.contains(line) {
                self.redact(line)
            } else {
                format!("{HIDDEN}\n")
            }
        };
        Some(one.split_inclusive('\n').map(mask).collect())
    }

    /// Like [`Self::is_private`], for a file in a shared layer or on the boot partition.
    pub const fn is_shared_private(&self, entry: &Entry, is_from_package: bool) -> bool {
        entry.meta.mode & WORLD_READABLE == 0 || is_from_package && self.has_answers
    }

    /// Like [`Self::text`], for a file in a shared layer or on the boot partition.
    pub fn shared_text(&self, entry: &Entry, is_from_package: bool) -> Option<String> {
        let Kind::File(body) = &entry.kind else {
            return None;
        };
        let text = as_text(body.bytes())?;
        (!self.is_shared_private(entry, is_from_package)).then(|| {
            text.split_inclusive('\n')
                .map(|it| self.redact(it))
                .collect()
        })
    }

    /// Hides the credentials of URLs, and the values from private parts of the recipe.
    pub fn redact(&self, line: &str) -> String {
        credentials::hide(&self.private.redact(line))
    }
}

fn compose_variants(
    source: &PreviewRequest,
    compose: impl Fn(&Project, &Composer<'_>) -> Result<Tree, AnyError>,
) -> Result<[Tree; 2], AnyError> {
    let request = &source.request;
    let compose_variant = |variant: u8| {
        let mut project = request.project.clone();
        project.recipe = project.recipe.masked();
        source.private.mask_variables(&mut project.recipe, variant);
        let mut sources = request.sources().clone().with_render_cache();
        if let Some(path) = stand_ins::find_upload_credentials(&project.recipe) {
            let value = stand_ins::make_value(&[variant]);
            sources.insert(path.clone(), format!("key:{value}").into());
        }
        let (secret, stand_ins) = (stand_ins::secret(variant), source.stand_ins.vary(variant));
        compose(
            &project,
            &stand_ins.composer(request, &project, &secret, &sources)?,
        )
    };
    Ok([compose_variant(1)?, compose_variant(2)?])
}

fn as_text(bytes: &[u8]) -> Option<&str> {
    let text = std::str::from_utf8(bytes).ok()?;
    (!text.contains('\0') && !text.contains("PRIVATE KEY")).then_some(text)
}
