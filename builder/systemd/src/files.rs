//! Looks up unit definitions in a root file system.

use crate::UNIT_DIRS;
use crate::name::NameParts;
use crate::syntax::UnitFile;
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
        self.keys()
            .filter_map(inside)
            .filter(|name| !name.contains('/'))
            .collect()
    }
}

/// A cycle of unit aliases.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the aliases of the unit {0} form a cycle")]
pub struct AliasLoopError(pub String);

/// The definition of a unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Definition {
    Unit {
        /// The unit's name after resolving aliases.
        name: String,
        path: String,
        /// The unit's settings, with drop-ins applied.
        file: UnitFile,
    },
    /// The unit cannot be started, because its file is empty or a link to /dev/null.
    Masked,
}

/// Finds a unit's definition in the first directory that has it, following aliases and falling back
/// to the template for an instance.
///
/// # Errors
/// Returns [`AliasLoopError`] if the aliases form a cycle.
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
    let template = parts
        .filter(NameParts::is_instance)
        .and_then(|parts| parts.template());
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
                    // A link to a file of the same name is a linked unit rather than an alias.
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

/// Resolves an alias's target, carrying over the instance if the target is a template.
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

/// Resolves the target of a link in `dir` to a path relative to the root.
fn from_root(dir: &str, target: &str) -> String {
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

/// Returns the contents of a unit's drop-ins, sorted by name. For duplicate names, the first
/// directory wins.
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
                    // A link to /dev/null masks a drop-in of the same name.
                    Some(UnitEntry::Link(_)) | None => String::new(),
                };
                found.insert(file, text);
            }
        }
    }
    found.into_values().collect()
}
