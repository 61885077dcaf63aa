//! Implements `extends`: merges a recipe and the files that it extends into one document.
//!
//! Sections are merged key by key, and the file nearest to the recipe wins. Any other value,
//! including an array or the whole list of a repeated section (`[[node]]`), comes from the nearest
//! file that sets it. File paths are relative to the directory of the file that contains them.

pub(crate) mod source_files;

use crate::checker::{At, Checker, Extends, Reported, mistake, parse};
use crate::error::nearest;
use crate::keys::{self, is_host_path};
use crate::language::{Section, Shape};
use crate::values::SourcePath;
use crate::write::print::dotted;
use source_files::{ChainFile, DEPTH, ExtendsChain, SourceLocation};
use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A recipe's text and origin.
#[derive(Clone, Copy)]
pub(crate) struct SourceText<'w> {
    pub(crate) text: &'w str,
    pub(crate) name: &'w str,
    /// The file path. Only recipes read from a file can use `extends`.
    pub(crate) path: Option<&'w Path>,
}

/// Reads a recipe and everything it extends into `chain`, and merges them into one document.
pub(crate) fn document<'c>(
    checker: &Checker,
    chain: &'c ExtendsChain,
    recipe: SourceText<'_>,
) -> Result<Spanned<DeTable<'c>>, Reported> {
    let mut bases = Bases {
        checker,
        chain,
        recipe: recipe.path,
        seen: Vec::new(),
    };
    let first = chain.add(recipe.name, recipe.text);
    let (mut document, mut whole) =
        parse(checker, &keys::RECIPE, first.map_or("", ChainFile::padded));
    let mut extends = document.get_mut().remove(keys::EXTENDS.spec.name);
    // Path of the current file, relative to the recipe's directory.
    let mut at = PathBuf::new();
    while let Some(value) = extends {
        let (path, file) = bases.next(&at, &value)?;
        checker.extends(Extends {
            at: value.span(),
            base: file.start(),
        });
        let (mut base, read) = parse(checker, &keys::RECIPE, file.padded());
        whole = whole.and(read);
        extends = base.get_mut().remove(keys::EXTENDS.spec.name);
        let dir = path.parent().unwrap_or(Path::new(""));
        if dir != Path::new("") {
            rebase_paths(base.get_mut(), &keys::RECIPE, dir);
        }
        merge(document.get_mut(), base.into_inner());
        at = path;
    }
    whole.map(|()| document)
}

/// Locates the files that a recipe extends.
struct Bases<'b, 'c> {
    checker: &'b Checker,
    chain: &'c ExtendsChain,
    recipe: Option<&'b Path>,
    /// Canonical path and display name of each file visited so far.
    seen: Vec<(PathBuf, String)>,
}

impl<'c> Bases<'_, 'c> {
    /// Reads the file extended by `from`, and returns it with its path relative to the recipe's
    /// directory.
    fn next(
        &mut self,
        from: &Path,
        extends: &Spanned<DeValue<'_>>,
    ) -> Result<(PathBuf, &'c ChainFile), Reported> {
        let key = &keys::EXTENDS;
        let at = At {
            checker: self.checker,
            path: key.spec.name,
            key: &key.spec,
        };
        let named: SourcePath = key.form.read(&at, extends)?;
        let refuse = |message: String, label: &str, help: String| {
            let wrong = mistake(extends.span(), format!("`extends`: {message}"));
            Err(self.checker.report(wrong.label(label).help(help)))
        };
        let Some(recipe) = self.recipe else {
            return refuse(
                "this recipe is not a file, so it cannot extend another file".to_owned(),
                "relative to an unknown directory",
                "save it as a file, or copy the other recipe's settings here".to_owned(),
            );
        };
        if self.seen.is_empty() {
            let itself = fs_err::canonicalize(recipe).unwrap_or_else(|_| recipe.to_owned());
            self.seen.push((itself, recipe.display().to_string()));
        }
        let path = tidy(&named.below(from.parent().unwrap_or(Path::new(""))));
        let shown = tidy(&recipe.with_file_name("").join(&path));
        let name = shown.display().to_string();
        let found = match fs_err::canonicalize(&shown) {
            Ok(found) if found.is_file() => found,
            _ => {
                let help = match near(&shown) {
                    Some(near) => format!("did you mean {near}? It lies in the same directory"),
                    None => "paths are relative to the file that contains them".to_owned(),
                };
                return refuse(format!("there is no file {name}"), "not found", help);
            }
        };
        let again = self.seen.iter().any(|(file, _)| *file == found);
        self.seen.push((found, name.clone()));
        if again {
            let names: Vec<&str> = self.seen.iter().map(|(_, name)| name.as_str()).collect();
            return refuse(
                format!("a cycle: {}", names.join(" extends ")),
                "closes the cycle",
                "remove `extends` from one of them".to_owned(),
            );
        }
        let text = match fs_err::read_to_string(&shown) {
            Ok(text) => text,
            Err(error) => {
                let help = "a recipe must be a readable text file".to_owned();
                return refuse(error.to_string(), "cannot be read", help);
            }
        };
        match self.chain.add(&name, &text) {
            Some(file) => Ok((path, file)),
            None => refuse(
                format!("more than {DEPTH} levels of `extends`"),
                "one too many",
                "merge some of them".to_owned(),
            ),
        }
    }
}

/// Normalizes a path lexically, removing `.` and any `..` that follows a directory name.
pub(crate) fn tidy(path: &Path) -> PathBuf {
    let mut tidy = PathBuf::new();
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir if tidy.file_name().is_some() => {
                tidy.pop();
            }
            part => tidy.push(part),
        }
    }
    tidy
}

/// Finds a similarly named recipe in the directory of the missing file.
fn near(missing: &Path) -> Option<String> {
    let dir = match missing.parent()? {
        dir if dir == Path::new("") => Path::new("."),
        dir => dir,
    };
    let entries = fs_err::read_dir(dir).ok()?;
    let mut names: Vec<String> = entries
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
        .filter(|name| name.ends_with(".toml"))
        .collect();
    names.sort();
    let wanted = missing.file_name()?.to_string_lossy();
    let near = nearest(&wanted, names.iter().map(String::as_str));
    near.map(str::to_owned)
}

/// Prefixes relative host paths with `dir`.
fn rebase_paths(table: &mut DeTable<'_>, section: &'static Section, dir: &Path) {
    for (name, value) in table.iter_mut() {
        let shape = section.key(name.get_ref()).map(|key| key.shape());
        match (shape, value.get_mut()) {
            (Some(Shape::Table(inner)), DeValue::Table(entries)) => {
                rebase_paths(entries, inner, dir);
            }
            (Some(Shape::Tables(inner)), DeValue::Array(sections)) => {
                for section in sections.iter_mut() {
                    if let DeValue::Table(entries) = section.get_mut() {
                        rebase_paths(entries, inner, dir);
                    }
                }
            }
            (Some(Shape::Text(form)), DeValue::String(path)) if is_host_path(form) => {
                let moved = tidy(&dir.join(&**path));
                *path = moved.to_string_lossy().into_owned().into();
            }
            _ => {}
        }
    }
}

/// Adds the keys that only `base` has to `table`.
fn merge<'t>(table: &mut DeTable<'t>, base: DeTable<'t>) {
    for (name, value) in base {
        match table.get_mut(&**name.get_ref()) {
            None => {
                table.insert(name, value);
            }
            Some(own) => {
                if let (DeValue::Table(own), DeValue::Table(base)) =
                    (own.get_mut(), value.into_inner())
                {
                    merge(own, base);
                }
            }
        }
    }
}

/// Maps each dotted key to its source location. Each element of a repeated section gets a single
/// entry, such as `node[0]`.
pub(crate) fn places(
    chain: &ExtendsChain,
    document: &DeTable<'_>,
) -> BTreeMap<String, SourceLocation> {
    let mut places = BTreeMap::new();
    gather(chain, document, "", &mut places);
    places
}

fn gather(
    chain: &ExtendsChain,
    table: &DeTable<'_>,
    path: &str,
    places: &mut BTreeMap<String, SourceLocation>,
) {
    for (name, value) in table {
        let path = dotted(path, name.get_ref());
        match value.get_ref() {
            DeValue::Table(inner) => gather(chain, inner, &path, places),
            DeValue::Array(items) if items.iter().any(|item| item.get_ref().is_table()) => {
                for (index, item) in items.iter().enumerate() {
                    let place = chain.place(item.span().start);
                    places.extend(place.map(|place| (format!("{path}[{index}]"), place)));
                }
            }
            _ => {
                let place = chain.place(name.span().start);
                places.extend(place.map(|place| (path, place)));
            }
        }
    }
}
