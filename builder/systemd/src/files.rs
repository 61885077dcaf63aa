//! The unit files of a root file system, and the one that defines a unit.

use crate::UNIT_DIRS;
use crate::name::NameParts;
use crate::syntax::UnitFile;
use std::collections::{BTreeMap, BTreeSet};

/// What is at a path where units are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnitEntry {
    File(String),
    Link(String),
}

/// The unit files of a root file system.
pub trait UnitFiles {
    /// What is at a path, below the root and without a leading `/`; links not followed.
    fn entry(&self, path: &str) -> Option<UnitEntry>;

    /// The names in a directory, in any order.
    fn names(&self, dir: &str) -> Vec<String>;
}

impl UnitFiles for BTreeMap<String, UnitEntry> {
    fn entry(&self, path: &str) -> Option<UnitEntry> {
        self.get(path).cloned()
    }

    fn names(&self, dir: &str) -> Vec<String> {
        let inside = |path: &String| Some(path.strip_prefix(dir)?.strip_prefix('/')?.to_owned());
        let below = self.keys().filter_map(inside);
        below.filter(|name| !name.contains('/')).collect()
    }
}

/// Aliases that lead to each other.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the aliases of the unit {0} form a cycle")]
pub struct AliasLoopError(pub String);

/// What defines a unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Definition {
    Unit {
        /// The unit's name behind all aliases.
        name: String,
        path: String,
        /// Its settings, those of its drop-ins over them.
        file: UnitFile,
    },
    /// Nothing may start it: its file is empty or a link to /dev/null.
    Masked,
}

/// What defines a unit: its file in the first directory that has one, the file of its alias's
/// target, or for an instance that of its template.
///
/// # Errors
/// [`AliasLoopError`] when aliases lead to each other.
pub fn find(files: &impl UnitFiles, unit: &str) -> Result<Option<Definition>, AliasLoopError> {
    let mut seen = BTreeSet::new();
    let mut unit = unit.to_owned();
    loop {
        if !seen.insert(unit.clone()) {
            return Err(AliasLoopError(unit));
        }
        match look_up(files, &unit) {
            UnitLookup::Alias(other) => unit = other,
            UnitLookup::Masked => return Ok(Some(Definition::Masked)),
            UnitLookup::Missing => return Ok(None),
            UnitLookup::File { path, text } => {
                let mut file = UnitFile::parse(&text);
                for drop_in in drop_ins(files, &unit) {
                    file.add(&drop_in);
                }
                return Ok(Some(Definition::Unit {
                    name: unit,
                    path,
                    file,
                }));
            }
        }
    }
}

enum UnitLookup {
    File { path: String, text: String },
    Alias(String),
    Masked,
    Missing,
}

fn look_up(files: &impl UnitFiles, unit: &str) -> UnitLookup {
    let parts = NameParts::of(unit);
    let template = parts.filter(NameParts::is_instance);
    let template = template.and_then(|parts| parts.template());
    for name in std::iter::once(unit).chain(template.as_deref()) {
        for dir in UNIT_DIRS {
            let path = format!("{dir}/{name}");
            match files.entry(&path) {
                None => {}
                Some(UnitEntry::File(text)) if text.is_empty() => return UnitLookup::Masked,
                Some(UnitEntry::File(text)) => return UnitLookup::File { path, text },
                Some(UnitEntry::Link(target)) if target == "/dev/null" => {
                    return UnitLookup::Masked;
                }
                Some(UnitEntry::Link(target)) => {
                    let other = target.rsplit('/').next().unwrap_or_default();
                    if other != name {
                        return UnitLookup::Alias(as_instance(unit, other));
                    }
                    // The same name elsewhere: a unit that is linked in.
                    let path = from_root(dir, &target);
                    if let Some(UnitEntry::File(text)) = files.entry(&path) {
                        return UnitLookup::File { path, text };
                    }
                }
            }
        }
    }
    UnitLookup::Missing
}

/// The target of an alias: of an instance's, the same instance.
fn as_instance(unit: &str, target: &str) -> String {
    match (NameParts::of(unit), NameParts::of(target)) {
        (
            Some(NameParts {
                instance: Some(instance),
                ..
            }),
            Some(other),
        ) if other.is_template() => other.with_instance(instance),
        _ => target.to_owned(),
    }
}

/// Where a link in `dir` leads, below the root.
fn from_root(dir: &str, target: &str) -> String {
    let mut parts: Vec<&str> = match target.starts_with('/') {
        true => Vec::new(),
        false => dir.split('/').collect(),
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

/// The texts of a unit's drop-ins in the order of their names; of two with one name that of
/// the first directory counts.
fn drop_ins(files: &impl UnitFiles, unit: &str) -> Vec<String> {
    let parts = NameParts::of(unit);
    let template = parts.and_then(|parts| parts.template());
    let template = template.filter(|template| template != unit);
    let mut found: BTreeMap<String, String> = BTreeMap::new();
    for name in std::iter::once(unit).chain(template.as_deref()) {
        for dir in UNIT_DIRS {
            let dir = format!("{dir}/{name}.d");
            for file in files.names(&dir) {
                if !file.ends_with(".conf") || found.contains_key(&file) {
                    continue;
                }
                let text = match files.entry(&format!("{dir}/{file}")) {
                    Some(UnitEntry::File(text)) => text,
                    // A link to /dev/null hides one of the same name.
                    Some(UnitEntry::Link(_)) | None => String::new(),
                };
                found.insert(file, text);
            }
        }
    }
    found.into_values().collect()
}
