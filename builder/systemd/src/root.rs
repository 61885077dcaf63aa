//! Reads files and their drop-ins from a root file system.

use crate::name::NameParts;
use imgbuild_base::MAX_SYMLINKS;
use std::collections::{BTreeMap, BTreeSet};

/// A file or symlink in a unit directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnitEntry {
    File(String),
    Link(String),
}

/// The unit files of a root file system.
pub trait UnitFiles {
    /// Returns the entry at `path`, which is relative to the root with no leading `/`. Does not
    /// follow symlinks.
    fn entry(&self, path: &str) -> Option<UnitEntry>;

    /// Lists the names in a directory, in any order.
    fn names(&self, dir: &str) -> Vec<String>;
}

impl UnitFiles for BTreeMap<String, UnitEntry> {
    fn entry(&self, path: &str) -> Option<UnitEntry> {
        self.get(path).cloned()
    }

    fn names(&self, dir: &str) -> Vec<String> {
        let inside = |path: &String| Some(path.strip_prefix(dir)?.strip_prefix('/')?.to_owned());
        let first = |rest: String| rest.split('/').next().map(str::to_owned);
        let names: BTreeSet<String> = self.keys().filter_map(inside).filter_map(first).collect();
        names.into_iter().collect()
    }
}

/// Resolves the target of a link in `dir` to a path relative to the root.
pub(crate) fn from_root(dir: &str, target: &str) -> String {
    let mut parts: Vec<&str> = if target.starts_with('/') {
        Vec::new()
    } else {
        dir.split('/').collect()
    };
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// Follows `path` for as long as it is a link.
pub(crate) fn follow_links(files: &impl UnitFiles, path: &str) -> String {
    let mut path = path.to_owned();
    for _ in 0..MAX_SYMLINKS {
        let Some(UnitEntry::Link(target)) = files.entry(&path) else {
            break;
        };
        path = from_root(path.rsplit_once('/').unwrap_or_default().0, &target);
    }
    path
}

/// Returns the text of a file, following links.
pub(crate) fn read_text(files: &impl UnitFiles, path: &str) -> Option<String> {
    match files.entry(&follow_links(files, path))? {
        UnitEntry::File(text) => Some(text),
        UnitEntry::Link(_) => None,
    }
}

/// Returns the names of the directories with drop-ins for a file, the most specific first. For
/// `a-b.pod` they are `a-b.pod.d`, `a-.pod.d` and `pod.d`.
pub(crate) fn drop_in_dirs(name: &str) -> Vec<String> {
    let mut names = vec![name.to_owned()];
    if let Some(parts @ NameParts { prefix, kind, .. }) = NameParts::of(name) {
        names.extend(parts.template());
        for (at, _) in prefix.rmatch_indices('-') {
            let start = &prefix[..=at];
            names.extend(parts.instance.map(|_| format!("{start}@.{kind}")));
            names.push(format!("{start}.{kind}"));
        }
        names.push(kind.to_owned());
    }
    names.into_iter().map(|name| name + ".d").collect()
}

/// Returns the contents of the drop-ins in `dirs`, sorted by name. For duplicate names, the first
/// directory wins.
pub(crate) fn drop_ins(files: &impl UnitFiles, dirs: impl Iterator<Item = String>) -> Vec<String> {
    let mut found: BTreeMap<String, String> = BTreeMap::new();
    for dir in dirs {
        for name in files.names(&dir) {
            if name.ends_with(".conf") && !found.contains_key(&name) {
                // A link to /dev/null masks a drop-in of the same name.
                let text = read_text(files, &format!("{dir}/{name}")).unwrap_or_default();
                found.insert(name, text);
            }
        }
    }
    found.into_values().collect()
}
