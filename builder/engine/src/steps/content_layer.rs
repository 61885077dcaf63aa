//! Writes a content layer: the files of downloads, programs or container images, or public files.
//!
//! Each kind provides its files as a [`LayerSource`]. The step also stores an outline of them, so
//! that later builds can check collisions and programs without reading the layer.

use super::base_layer::WriteBaseLayer;
use super::squash::{LAYER, SquashSettings};
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind};
use crate::realise::StepError;
use crate::realise::packed_tree;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use imgbuild_base::{Body, Entry, Epoch, Hasher, Kind as EntryKind, Meta, Tree, TreePath};
use imgbuild_recipe::values::ArtifactName;
use imgbuild_store::{StepKey, StepOutput, StepResult, VerifiedObject};
use imgbuild_system::check::Binaries;
use std::fmt::Debug;
use std::sync::Arc;

/// The time of files that have none. Some programs treat 0 as unknown.
pub(crate) const MTIME: Epoch = Epoch::from_u32(1);
/// Output name of the parts' outlines, each in a directory named after its index.
const OUTLINES: &str = "outlines";
/// Output name of the parts' ELF files, as JSON.
const BINARIES: &str = "binaries";
/// The length of a `#!` line that Linux reads.
const SHEBANG_LENGTH: usize = 256;

/// The origin of some of a content layer's files.
pub(crate) trait LayerSource: Debug + Send + Sync {
    /// Records every parameter and input that determines the files.
    fn describe(&self, facts: &mut StepFacts);

    /// Returns the files at their paths on the node.
    fn files(&self, run: &Realisation) -> Result<Tree, StepError>;

    /// Returns the files for the checks of `imgbuild lock`. A source that is slow to build may
    /// return empty files.
    fn preview(&self, run: &Realisation) -> Result<Tree, StepError> {
        self.files(run)
    }
}

/// The files of one artifact.
#[derive(Clone, Debug)]
pub struct ContentPart {
    pub(crate) origin: PartOrigin,
    pub(crate) source: Arc<dyn LayerSource>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PartOrigin {
    Artifact(ArtifactName),
    /// The files and units with `public = true`.
    PublicFiles,
    /// A layer of a release that is being rebuilt.
    Release,
}

/// A part's paths, with content only where checks need it.
#[derive(Clone, Debug)]
pub(crate) struct PartOutline {
    pub(crate) origin: PartOrigin,
    pub(crate) tree: Tree,
    pub(crate) binaries: Binaries,
}

impl PartOutline {
    pub(crate) fn of(origin: &PartOrigin, files: &Tree) -> Self {
        let mut tree = imgbuild_system::outline(files);
        for (path, entry) in tree.iter_mut() {
            if let Some(script) = files.file(path.as_str()).filter(|it| it.starts_with(b"#!")) {
                let start = script.slice(..script.len().min(SHEBANG_LENGTH));
                entry.kind = EntryKind::File(Body::new(start));
            }
        }
        Self {
            origin: origin.clone(),
            tree,
            binaries: Binaries::of(files),
        }
    }
}

#[derive(Debug)]
pub struct WriteContentLayer {
    pub(crate) parts: Vec<ContentPart>,
    /// Provides the modes and owners of parent directories. The layer's bytes change only with
    /// those, so nodes do not download it again for each new base layer.
    pub(crate) base: StepHandle<WriteBaseLayer>,
    pub(crate) squash: SquashSettings,
}

impl Step for WriteContentLayer {
    const KIND: StepKind = StepKind {
        name: "content-layer",
        version: 1,
        doing: ("writing content layers", "writing the layer of {}"),
        kept: ResultStorage::Store,
        is_shared: true,
    };

    fn describe(&self, facts: &mut StepFacts) {
        for (index, part) in self.parts.iter().enumerate() {
            facts.text("part", index);
            part.source.describe(facts);
        }
        facts.inputs("base", [self.base.as_input()]);
        self.squash.describe(facts);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.step_result(step).map(drop)
    }
}

impl StoredStep for WriteContentLayer {
    /// The base's outline, and the files of each part.
    type Inputs = (Tree, Vec<Tree>);

    fn inputs(&self, run: &Realisation) -> Result<Self::Inputs, StepError> {
        let parts = self.parts.iter().map(|part| part.source.files(run));
        Ok((
            run.read_outline(&self.base)?,
            parts.collect::<Result<_, _>>()?,
        ))
    }

    fn make(
        &self,
        (base, parts): Self::Inputs,
        run: &Realisation,
    ) -> Result<StepProducts, StepError> {
        let (mut layer, mut outlines, mut binaries) = (Tree::new(), Tree::new(), Vec::new());
        for (index, (part, files)) in self.parts.iter().zip(&parts).enumerate() {
            let outline = PartOutline::of(&part.origin, files);
            for (path, entry) in outline.tree {
                outlines.put(TreePath::new(&format!("{index}/{path}"))?, entry);
            }
            binaries.push(outline.binaries);
            add_files(&mut layer, files, &base);
        }
        if let Some(epoch) = self.squash.epoch {
            layer
                .iter_mut()
                .for_each(|(_, entry)| entry.meta.mtime = epoch);
        }
        Ok(StepProducts::default()
            .with_object(LAYER, &write_or_reuse_layer(&layer, self.squash, run)?)
            .with_object(
                OUTLINES,
                &run.store_parts(&[&packed_tree::encode(&outlines)?])?,
            )
            .with_object(
                BINARIES,
                &run.store_parts(&[&serde_json::to_vec(&binaries)?])?,
            ))
    }
}

/// Writes a layer, unless the store has one with the same files. The step runs again for every new
/// base layer, which rarely changes them.
fn write_or_reuse_layer(
    files: &Tree,
    squash: SquashSettings,
    run: &Realisation,
) -> Result<VerifiedObject, StepError> {
    let mut facts = StepFacts::default();
    facts
        .text("version", WriteContentLayer::KIND.version)
        .digest("files", files.digest());
    squash.describe(&mut facts);
    let inputs = facts.display_values();
    let mut hasher = Hasher::new();
    for (name, value) in &inputs {
        hasher.field(name).field(value);
    }
    let key = StepKey::new(
        imgbuild_store::StepKind::known("compressed-content"),
        hasher.finish(),
    );
    if let Some(result) = run.store().result(&key)?
        && let Some(layer) = run.store().output(&result, LAYER)?
    {
        return Ok(layer);
    }
    let layer = run.write_squashfs(files, squash)?;
    let result = StepResult {
        what: "compressed-content".to_owned(),
        inputs,
        outputs: [(LAYER.to_owned(), StepOutput::from(&layer))].into(),
        ..StepResult::default()
    };
    run.store().record(&key, &result)?;
    Ok(layer)
}

/// Adds `files` to a layer. overlayfs shows a directory's mode and owner from the topmost layer that
/// has it, so directories repeat those of `base`.
///
/// Colliding entries are skipped here and reported from the outlines, where the recipe is known.
pub(crate) fn add_files(layer: &mut Tree, files: &Tree, base: &Tree) {
    let is_directory = |entry: &Entry| entry.kind == EntryKind::Directory;
    for (path, entry) in files.iter() {
        let parent = path.parent();
        let has_parent = parent.is_none_or(|dir| layer.get(&dir).is_some_and(is_directory));
        if !has_parent || layer.get(path).is_some() {
            continue;
        }
        let mut entry = entry.clone();
        if let Some(below) = base
            .get(path)
            .filter(|it| is_directory(it) && is_directory(&entry))
        {
            entry.meta = Meta {
                mtime: MTIME,
                ..below.meta
            };
        }
        layer.put_in_place(path.clone(), entry);
    }
}

impl Realisation {
    pub(crate) fn part_outlines(
        &self,
        step: &StepHandle<WriteContentLayer>,
    ) -> Result<Vec<PartOutline>, StepError> {
        let outlines = packed_tree::decode(self.read_output(step, OUTLINES)?.bytes())?;
        let binaries: Vec<Binaries> =
            serde_json::from_slice(self.read_output(step, BINARIES)?.bytes())?;
        let mut parts = Vec::new();
        for (index, (part, binaries)) in step.work().parts.iter().zip(binaries).enumerate() {
            let dir = TreePath::new(&index.to_string())?;
            let mut tree = Tree::new();
            for (path, entry) in outlines.below(&dir) {
                let path = TreePath::new(&path.as_str()[dir.as_str().len()..])?;
                tree.put_in_place(path, entry.clone());
            }
            parts.push(PartOutline {
                origin: part.origin.clone(),
                tree,
                binaries,
            });
        }
        Ok(parts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_keep_the_mode_and_owner_of_the_base() {
        let path = |text| TreePath::new(text).unwrap();
        let private = Meta::root(0o710, Epoch::from_u32(99)).owned_by(0, 104);
        let (mut base, mut files, mut layer) = (Tree::new(), Tree::new(), Tree::new());
        base.put_dir(path("etc/ssl/private"), private);
        files.put_file(path("etc/ssl/private/new/a"), Meta::root(0o644, MTIME), "");
        add_files(&mut layer, &files, &base);
        let meta = |text| layer.at(text).unwrap().meta;
        assert_eq!(
            meta("etc/ssl/private"),
            Meta::root(0o710, MTIME).owned_by(0, 104)
        );
        assert_eq!(meta("etc/ssl/private/new"), Meta::root(0o755, MTIME));
    }
}
