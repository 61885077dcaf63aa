//! The files and units with `public = true`, which form a shared layer.

use crate::contents::ContentResolver;
use crate::layer::LayerTree;
use crate::render::context::Scope;
use crate::{ComposeNodeError, LowerLayers, RecipeFiles, files, units};
use imgbuild_base::{Digest, Epoch, Hasher, Kind, Tree};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::content::has_key;
use imgbuild_recipe::resolved::{Node, StartMode, UnitAction};
use std::fmt;
use std::sync::Arc;

/// A node's public files and units.
pub struct PublicFiles {
    recipe: Arc<Recipe>,
    /// Without its private files and units.
    node: Node,
    sources: RecipeFiles,
    digest: Digest,
}

impl fmt::Debug for PublicFiles {
    /// Omits the recipe, which has private settings.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PublicFiles({})", self.digest)
    }
}

impl PublicFiles {
    /// Selects the public sections of `node`. `sources` needs only their files.
    ///
    /// # Errors
    /// Fails if one contains a private key, or a template uses a secret or a node's value.
    pub fn new(
        recipe: &Arc<Recipe>,
        node: &Node,
        sources: &RecipeFiles,
    ) -> Result<Self, ComposeNodeError> {
        let mut node = node.clone();
        node.system.retain_public();
        let digest = hash_sections(
            &node,
            &ContentResolver::masked(sources, recipe, Scope::Public),
        )?;
        Ok(Self {
            recipe: Arc::clone(recipe),
            sources: sources.clone(),
            node,
            digest,
        })
    }

    /// Identifies the result of [`Self::build_tree`] for a given base.
    pub const fn digest(&self) -> Digest {
        self.digest
    }

    /// Returns the content of the layer. `mtime` is the time of all entries.
    ///
    /// # Errors
    /// Fails if a file or unit is invalid or does not fit on `base`.
    pub fn build_tree(&self, base: &LowerLayers, mtime: Epoch) -> Result<Tree, ComposeNodeError> {
        let contents = ContentResolver::masked(&self.sources, &self.recipe, Scope::Public);
        let mut layer = LayerTree::new(mtime);
        files::add(&mut layer, &self.node, base, &contents)?;
        units::add_public(&mut layer, &self.node.system.units, base, &contents)?;
        Ok(layer.into_tree())
    }
}

/// Hashes the rendered sections, but not the names of their sources, so that nodes with the same
/// files share a layer.
fn hash_sections(node: &Node, contents: &ContentResolver<'_>) -> Result<Digest, ComposeNodeError> {
    let mut hasher = Hasher::new();
    for file in &node.system.files {
        for entry in contents.entries(file)? {
            let content = match &entry.kind {
                Kind::File(body) if is_key(body.bytes()) => {
                    return Err(ComposeNodeError::PublicKeyFile(entry.path));
                }
                Kind::File(body) => format!("file {}", body.digest()),
                Kind::Symlink(target) => format!("link {target}"),
                Kind::Directory | Kind::CharDevice { .. } => String::new(),
            };
            hasher
                .field(entry.path.absolute())
                .field(format!("{} {}", entry.mode, file.replace))
                .field(content);
        }
    }
    let by = |start: &StartMode| match start {
        StartMode::Never => "never".to_owned(),
        StartMode::Install => "install".to_owned(),
        StartMode::WantedBy(units) => units.iter().map(|unit| format!(" {unit}")).collect(),
    };
    for unit in &node.system.units {
        let action = match &unit.action {
            UnitAction::Write { replace, start, .. } => format!("write {replace} {}", by(start)),
            UnitAction::DropIn { name, .. } => format!("drop-in {name}"),
            UnitAction::Enable { start } => format!("enable {}", by(start)),
            UnitAction::Disable => "disable".to_owned(),
            UnitAction::Mask => "mask".to_owned(),
        };
        let text = unit.action.content().map(|text| contents.resolve(text));
        let text = text.transpose()?.map_or_default(|data| data.bytes);
        hasher.field(unit.name.as_str()).field(action).field(text);
    }
    Ok(hasher.finish())
}

/// Programs often embed keys for their self-tests.
fn is_key(content: &[u8]) -> bool {
    !content.starts_with(b"\x7fELF") && has_key(content)
}
