//! Compares the files of two systems.

use super::lines::{MaskedText, list_changed_lines};
use imgbuild_base::{AnyError, Entry, Failure, Kind, Tree, TreePath};
use imgbuild_engine::images::layout::{LayerFile, SharedContent};
use imgbuild_engine::preview::MaskedLayer;
use imgbuild_formats::boot_partition::{ARTIFACT_LAYER_PREFIX, PUBLIC_FILES_LAYER};
use imgbuild_formats::squashfs::{self, ReadLimits};
use rayon::prelude::*;
use std::cell::OnceCell;
use std::collections::BTreeSet;

/// Larger files are treated like binary ones.
const LARGEST_TEXT: usize = 256 << 10;

/// The part of a system that a file is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FilePlace {
    Node,
    /// Downloads, programs, container images and public files.
    Content,
    /// The packages, the kernel's modules, and etcd.
    System,
    BootPartition,
    Admin,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileChange {
    pub place: FilePlace,
    pub path: String,
    /// `None` if it is added.
    pub old: Option<FileState>,
    /// `None` if it is removed.
    pub new: Option<FileState>,
    /// Whether more than its owner and mode change.
    pub has_new_content: bool,
    /// The removed and added lines, after `-` and `+`. Empty if they may not be shown.
    pub lines: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileState {
    /// Such as `a file`, or `a link to TARGET`.
    pub kind: String,
    pub mode: u16,
    pub uid: u32,
    pub gid: u32,
    /// In bytes. `None` unless it is a file with nothing to hide, because the size may give away the length of
    /// a password.
    pub size: Option<u64>,
}

/// The parts of a file that may be shown.
struct FileView<'a> {
    state: FileState,
    text: Option<MaskedText<'a>>,
}

/// The masked layers of both states, each composed on first use.
pub(super) struct MaskedPair<'a> {
    compose: &'a dyn Fn(usize) -> Option<MaskedLayer<'a>>,
    layers: [OnceCell<Option<MaskedLayer<'a>>>; 2],
}

impl<'a> MaskedPair<'a> {
    /// If `compose` has no layer for a side, all of its files are private.
    pub(super) fn new(compose: &'a dyn Fn(usize) -> Option<MaskedLayer<'a>>) -> Self {
        let layers = Default::default();
        Self { compose, layers }
    }

    fn view<'e>(
        &self,
        side: usize,
        place: FilePlace,
        path: &TreePath,
        entry: &'e Entry,
    ) -> FileView<'e> {
        let layer = self.layers[side].get_or_init(|| (self.compose)(side));
        let is_own = |layer: &MaskedLayer<'_>| match place {
            FilePlace::Node | FilePlace::Admin => true,
            FilePlace::Content => layer.find(path).is_some(),
            FilePlace::System | FilePlace::BootPartition => false,
        };
        let is_from_package = place == FilePlace::System;
        let layer = layer.as_ref().filter(|layer| {
            if is_own(layer) {
                !layer.is_private(path)
            } else {
                !layer.is_shared_private(entry, is_from_package)
            }
        });
        let mut state = FileState {
            kind: entry.kind.describe().to_owned(),
            mode: entry.meta.mode,
            uid: entry.meta.uid,
            gid: entry.meta.gid,
            size: None,
        };
        let mut text = None;
        match (&entry.kind, layer) {
            (Kind::Symlink(target), Some(layer)) => {
                state.kind = format!("a link to {}", layer.redact(target));
            }
            (Kind::File(body), Some(layer)) => {
                let bytes = body.bytes();
                let real = str::from_utf8(bytes).ok();
                text = real.filter(|it| it.len() <= LARGEST_TEXT).and_then(|real| {
                    let masked = if is_own(layer) {
                        layer.text(path)?
                    } else {
                        layer.shared_text(entry, is_from_package)?
                    };
                    Some(MaskedText { real, masked })
                });
                let is_whole = text.as_ref().is_none_or(|text| text.real == text.masked);
                state.size = (is_whole && state.mode & 0o004 != 0).then_some(bytes.len() as u64);
            }
            _ => {}
        }
        FileView { state, text }
    }
}

/// A path with its entries in both states.
type ChangedEntry = (FilePlace, TreePath, [Option<Entry>; 2]);

/// The changed paths of the shared layers and the boot partition.
#[derive(Debug)]
pub(super) struct SharedChanges(Vec<ChangedEntry>);

impl SharedChanges {
    /// Reads only the layers that differ.
    pub(super) fn between([old, new]: [&SharedContent; 2]) -> Result<Self, AnyError> {
        let mut changed = Vec::new();
        for place in [FilePlace::Content, FilePlace::System] {
            let read = |own, other| read_other_layers(own, other, place);
            let (before, after) = rayon::join(|| read(old, new), || read(new, old));
            changed.extend(list_changed(place, [&before?, &after?]));
        }
        changed.extend(list_changed(
            FilePlace::BootPartition,
            [&old.boot, &new.boot],
        ));
        Ok(Self(changed))
    }

    pub(super) fn describe(&self, masked: &MaskedPair<'_>) -> impl Iterator<Item = FileChange> {
        self.0.iter().map(|entry| describe_change(entry, masked))
    }
}

pub(super) fn describe_changes(
    place: FilePlace,
    trees: [&Tree; 2],
    masked: &MaskedPair<'_>,
) -> Vec<FileChange> {
    let changed = list_changed(place, trees).into_iter();
    changed.map(|it| describe_change(&it, masked)).collect()
}

fn place_of(layer: &LayerFile) -> FilePlace {
    let prefixes = [ARTIFACT_LAYER_PREFIX, PUBLIC_FILES_LAYER];
    if prefixes.iter().any(|prefix| layer.name.starts_with(prefix)) {
        FilePlace::Content
    } else {
        FilePlace::System
    }
}

/// Stacks the layers of `own` in this place that `other` does not have.
fn read_other_layers(
    own: &SharedContent,
    other: &SharedContent,
    place: FilePlace,
) -> Result<Tree, AnyError> {
    let is_kept = |layer: &LayerFile| {
        other
            .layers
            .iter()
            .any(|other| other.body.digest() == layer.body.digest())
    };
    let layers = own
        .layers
        .par_iter()
        .filter(|layer| place_of(layer) == place && !is_kept(layer));
    let trees: Result<Vec<Tree>, _> = layers
        .map(|layer| squashfs::read_with(layer.body.bytes(), &ReadLimits::GENEROUS))
        .collect();
    let mut stack = Tree::new();
    for (path, entry) in trees
        .map_err(|error| Failure::Storage.error(error))?
        .into_iter()
        .flatten()
    {
        stack.put_in_place(path, entry);
    }
    Ok(stack)
}

/// Timestamps do not count, and neither does a directory that comes or goes with the paths in it.
fn list_changed(place: FilePlace, trees: [&Tree; 2]) -> Vec<ChangedEntry> {
    let paths: BTreeSet<&TreePath> = trees
        .iter()
        .flat_map(|tree| tree.iter().map(|(path, _)| path))
        .collect();
    let permissions = |entry: &Entry| (entry.meta.mode, entry.meta.uid, entry.meta.gid);
    let is_changed = |path: &&TreePath| match trees.map(|tree| tree.get(path)) {
        [Some(old), Some(new)] => old.kind != new.kind || permissions(old) != permissions(new),
        _ => trees.iter().all(|tree| tree.below(path).next().is_none()),
    };
    let entries = |path: &TreePath| {
        (
            place,
            path.clone(),
            trees.map(|tree| tree.get(path).cloned()),
        )
    };
    paths.into_iter().filter(is_changed).map(entries).collect()
}

fn describe_change((place, path, entries): &ChangedEntry, masked: &MaskedPair<'_>) -> FileChange {
    let [old, new] = entries.each_ref().map(Option::as_ref);
    let has_new_content = old.map(|entry| &entry.kind) != new.map(|entry| &entry.kind);
    let views = [0, 1].map(|side| Some(masked.view(side, *place, path, entries[side].as_ref()?)));
    let text = |side: usize| match &views[side] {
        Some(view) => view.text.clone(),
        None => Some(MaskedText::default()),
    };
    let lines = text(0)
        .zip(text(1))
        .map(|(old, new)| list_changed_lines(&old, &new));
    let [old, new] = views.map(|view| Some(view?.state));
    FileChange {
        place: *place,
        path: path.to_string(),
        old,
        new,
        has_new_content,
        lines: lines.unwrap_or_default(),
    }
}
