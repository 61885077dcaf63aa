//! Compares the files of two systems.

use imgbuild_base::{AnyError, Entry, Failure, Kind, Tree, TreePath};
use imgbuild_engine::images::layout::{LayerFile, SharedContent};
use imgbuild_engine::preview::{MaskedLayer, Preview};
use imgbuild_formats::boot_partition::{ARTIFACT_LAYER_PREFIX, PUBLIC_FILES_LAYER};
use imgbuild_formats::squashfs::{self, ReadLimits};
use imgbuild_recipe::resolved::Node;
use rayon::prelude::*;
use similar::{ChangeTag, TextDiff};
use std::cell::OnceCell;
use std::collections::BTreeSet;

/// Larger files are treated like binary ones.
const LARGEST_TEXT: u64 = 256 << 10;

/// The part of a system that a file is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FilePlace {
    Node,
    /// Downloads, programs, container images and public files.
    Content,
    /// The packages, the kernel's modules, and etcd.
    System,
    BootPartition,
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
    /// In bytes. `None` unless it is a file that everyone may read, because the size of a private file
    /// may be the length of a password.
    pub size: Option<u64>,
}

impl FileState {
    fn of(entry: &Entry) -> Self {
        let (kind, size) = match &entry.kind {
            Kind::Symlink(target) => (format!("a link to {target}"), None),
            Kind::File(body) => (
                entry.kind.describe().to_owned(),
                Some(body.bytes().len() as u64),
            ),
            other => (other.describe().to_owned(), None),
        };
        Self {
            kind,
            mode: entry.meta.mode,
            uid: entry.meta.uid,
            gid: entry.meta.gid,
            size: size.filter(|_| entry.meta.mode & 0o004 != 0),
        }
    }
}

/// A node's masked layers in both states, each composed on first use.
pub(super) struct MaskedPair<'a> {
    states: [&'a Preview<'a>; 2],
    nodes: [&'a Node; 2],
    layers: [OnceCell<Option<MaskedLayer>>; 2],
}

impl<'a> MaskedPair<'a> {
    pub(super) fn new(states: [&'a Preview<'a>; 2], nodes: [&'a Node; 2]) -> Self {
        let layers = Default::default();
        Self {
            states,
            nodes,
            layers,
        }
    }

    /// Returns `None` if the file may not be shown, or if that cannot be found out.
    fn text(
        &self,
        side: usize,
        place: FilePlace,
        path: &TreePath,
        entry: &Entry,
    ) -> Option<String> {
        let is_small =
            matches!(&entry.kind, Kind::File(body) if body.bytes().len() as u64 <= LARGEST_TEXT);
        let compose = || self.states[side].masked_layer(self.nodes[side]).ok();
        let layer = is_small
            .then(|| self.layers[side].get_or_init(compose))?
            .as_ref()?;
        match place {
            FilePlace::Node => layer.text(path),
            FilePlace::Content if layer.find(path).is_some() => layer.text(path),
            _ => layer.shared_text(entry, place == FilePlace::System),
        }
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

    /// Describes these changes, after those between two node layers.
    pub(super) fn describe(
        &self,
        [old, new]: &[Tree; 2],
        masked: &MaskedPair<'_>,
    ) -> Vec<FileChange> {
        let own = list_changed(FilePlace::Node, [old, new]);
        (own.iter().chain(&self.0))
            .map(|entry| describe_change(entry, masked))
            .collect()
    }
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
    let is_changed = |path: &&TreePath| match trees.map(|tree| tree.get(path)) {
        [Some(old), Some(new)] => old.kind != new.kind || FileState::of(old) != FileState::of(new),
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
    let text = |side: usize| match &entries[side] {
        Some(entry) => masked.text(side, *place, path, entry),
        None => Some(String::new()),
    };
    let texts = has_new_content.then(|| text(0).zip(text(1))).flatten();
    FileChange {
        place: *place,
        path: path.to_string(),
        old: old.map(FileState::of),
        new: new.map(FileState::of),
        has_new_content,
        lines: texts
            .map(|(old, new)| list_changed_lines(&old, &new))
            .unwrap_or_default(),
    }
}

fn list_changed_lines(old: &str, new: &str) -> Vec<String> {
    let diff = TextDiff::from_lines(old, new);
    let changes = diff
        .iter_all_changes()
        .filter(|change| change.tag() != ChangeTag::Equal);
    let line = |change: similar::Change<&str>| {
        format!("{}{}", change.tag(), change.value().trim_end_matches('\n'))
    };
    changes.map(line).collect()
}
