//! Looks up unit definitions in a root file system.

use crate::name::NameParts;
use crate::quadlet::Quadlets;
use crate::root::{UnitEntry, UnitFiles, drop_ins, from_root};
use crate::syntax::UnitFile;
use crate::{ADMIN_DIR, GENERATOR_DIR, UNIT_DIRS};
use std::collections::BTreeSet;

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
/// to the template for an instance. The services of Quadlet files are found in [`GENERATOR_DIR`].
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
            UnitLookup::File { path, mut file } => {
                for drop_in in unit_drop_ins(files, &unit) {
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
    File { path: String, file: UnitFile },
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
                Some(UnitEntry::File(text)) => return parse_unit_file(path, &text),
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
                        return parse_unit_file(path, &text);
                    }
                }
            }
            // Generated units rank between the administrator's and those of packages.
            if dir == ADMIN_DIR
                && let Some(quadlet) = Quadlets::of_system(files).generating(name)
            {
                let service = quadlet.service_name();
                if service != name {
                    return UnitLookup::Alias(as_instance(unit, &service));
                }
                let (path, file) = (format!("{GENERATOR_DIR}/{name}"), quadlet.service());
                return UnitLookup::File { path, file };
            }
        }
    }
    UnitLookup::Missing
}

fn parse_unit_file(path: String, text: &str) -> UnitLookup {
    let file = UnitFile::parse(text);
    UnitLookup::File { path, file }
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

/// Returns the contents of a unit's drop-ins, sorted by name.
fn unit_drop_ins(files: &impl UnitFiles, unit: &str) -> Vec<String> {
    let template = NameParts::of(unit).and_then(|parts| parts.template());
    let names = std::iter::once(unit).chain(template.as_deref());
    let dirs = names.flat_map(|name| UNIT_DIRS.map(|dir| format!("{dir}/{name}.d")));
    drop_ins(files, dirs)
}
