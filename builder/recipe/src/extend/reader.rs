//! Finds and parses the files that a recipe extends or includes.

use crate::checker::{Checker, Located, Reported, error_at, parse_document};
use crate::error::closest_match;
use crate::keys::{self, is_host_path};
use crate::language::{Section, ValueShape};
use crate::source_files::{ChainFile, DEPTH, ExtendsChain, MAX_FILES};
use crate::values::{GoSource, SourcePath};
use imgbuild_base::input;
use imgbuild_base::normalize_path;
use std::ops::Range;
use std::path::{Path, PathBuf};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// Limits the work for parts that include each other many times over.
const MAX_READS: usize = 10_000;

/// A recipe's text and origin.
#[derive(Clone, Copy)]
pub(crate) struct SourceText<'w> {
    pub(crate) text: &'w str,
    pub(crate) name: &'w str,
    pub(crate) siblings: SiblingFiles<'w>,
}

/// The place of the files that a recipe refers to.
#[derive(Clone, Copy)]
pub(crate) enum SiblingFiles<'w> {
    None,
    /// Next to this recipe file.
    Beside(&'w Path),
    /// The paths and texts of a built-in recipe's files.
    Embedded(&'static [(&'static str, &'static str)]),
}

#[derive(Clone, Copy)]
pub(super) enum FileRelation {
    Extends,
    Includes,
}

impl FileRelation {
    const fn key(self) -> &'static str {
        match self {
            Self::Extends => "extends",
            Self::Includes => "include",
        }
    }

    const fn verb(self) -> &'static str {
        match self {
            Self::Extends => "extends",
            Self::Includes => "includes",
        }
    }
}

/// One parsed file. Its host paths are relative to the recipe's directory.
pub(super) struct ParsedFile<'c> {
    pub(super) table: Spanned<DeTable<'c>>,
    /// The file's offsets in the chain.
    pub(super) range: Range<usize>,
}

/// A file that is being read, for detecting cycles.
struct OpenFile {
    identity: PathBuf,
    /// How it was reached, such as `extends base.toml`.
    step: String,
}

pub(super) struct ChainReader<'r, 'c> {
    pub(super) checker: &'r Checker,
    pub(super) chain: &'c ExtendsChain,
    recipe: SourceText<'r>,
    open: Vec<OpenFile>,
    reads: usize,
    /// An error if any file so far had a syntax error.
    pub(super) syntax: Result<(), Reported>,
}

/// The reason why a file cannot be used.
struct OpenError {
    message: String,
    label: &'static str,
    help: String,
}

impl OpenError {
    fn new(message: impl Into<String>, label: &'static str, help: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            label,
            help: help.into(),
        }
    }
}

impl<'r, 'c> ChainReader<'r, 'c> {
    /// Returns a reader and the parsed recipe.
    pub(super) fn new(
        checker: &'r Checker,
        chain: &'c ExtendsChain,
        recipe: SourceText<'r>,
    ) -> (Self, ParsedFile<'c>) {
        let identity = match recipe.siblings {
            SiblingFiles::Beside(path) => fs_err::canonicalize(path).unwrap_or_default(),
            SiblingFiles::None | SiblingFiles::Embedded(_) => PathBuf::new(),
        };
        let step = recipe.name.to_owned();
        let mut reader = Self {
            checker,
            chain,
            recipe,
            open: vec![OpenFile { identity, step }],
            reads: 0,
            syntax: Ok(()),
        };
        let file = chain.add_file(recipe.name, recipe.text);
        let parsed = reader.parse_file(file, Path::new(""));
        (reader, parsed)
    }

    /// Whether the file that is being read is the recipe itself.
    pub(super) const fn is_at_recipe(&self) -> bool {
        self.open.len() == 1
    }

    /// Parses the file `named` and passes it to `then`, which may read further files.
    pub(super) fn read_referenced<T>(
        &mut self,
        relation: FileRelation,
        named: &Located<SourcePath>,
        then: impl FnOnce(&mut Self, ParsedFile<'c>) -> Result<T, Reported>,
    ) -> Result<T, Reported> {
        let path = normalize_path(&named.value.resolve_in(Path::new("")));
        let (open, file) = self.open_file(relation, &path).map_err(|refusal| {
            let message = format!("`{}`: {}", relation.key(), refusal.message);
            let wrong = error_at(named.span.clone(), message);
            self.checker
                .report(wrong.label(refusal.label).help(refusal.help))
        })?;
        let parsed = self.parse_file(Some(file), path.parent().unwrap_or(Path::new("")));
        self.open.push(open);
        let result = then(self, parsed);
        self.open.pop();
        result
    }

    fn parse_file(&mut self, file: Option<&'c ChainFile>, dir: &Path) -> ParsedFile<'c> {
        let text = file.map_or("", ChainFile::padded);
        let (mut table, syntax) = parse_document(self.checker, text);
        self.syntax = self.syntax.and(syntax);
        if dir != Path::new("") {
            rebase_paths(table.get_mut(), &keys::RECIPE, dir);
        }
        ParsedFile {
            table,
            range: file.map_or(0..0, ChainFile::range),
        }
    }

    fn open_file(
        &mut self,
        relation: FileRelation,
        path: &Path,
    ) -> Result<(OpenFile, &'c ChainFile), OpenError> {
        let (identity, name, text) = load_file(self.recipe.siblings, path)?;
        let step = format!("{} {name}", relation.verb());
        if self.open.iter().any(|open| open.identity == identity) {
            let steps: Vec<&str> = self.open.iter().map(|open| open.step.as_str()).collect();
            return Err(OpenError::new(
                format!("a cycle: {} {step}", steps.join(" ")),
                "closes the cycle",
                format!("remove `{}` from one of them", relation.key()),
            ));
        }
        let too_many = |message| OpenError::new(message, "exceeds the limit", "merge some of them");
        if self.open.len() > DEPTH {
            let key = relation.key();
            return Err(too_many(format!("more than {DEPTH} levels of `{key}`")));
        }
        self.reads += 1;
        if self.reads > MAX_READS {
            let message = format!("files are included more than {MAX_READS} times");
            return Err(too_many(message));
        }
        match self.chain.add_file(&name, &text) {
            Some(file) => Ok((OpenFile { identity, step }, file)),
            None => Err(too_many(format!(
                "the recipe consists of more than {MAX_FILES} files"
            ))),
        }
    }
}

/// Returns the canonical path, display name and text of the file at `path`.
fn load_file(
    siblings: SiblingFiles<'_>,
    path: &Path,
) -> Result<(PathBuf, String, String), OpenError> {
    let missing = |shown: &Path, help: String| {
        let message = format!("{} does not exist", shown.display());
        OpenError::new(message, "not found", help)
    };
    let relative = || "paths are relative to the file that contains them".to_owned();
    match siblings {
        SiblingFiles::None => Err(OpenError::new(
            "this recipe is not a file, so it cannot refer to another file",
            "relative to an unknown directory",
            "save it as a file, or copy the other file's settings here",
        )),
        SiblingFiles::Embedded(files) => {
            let found = files.iter().find(|(name, _)| Path::new(name) == path);
            let (name, text) = found.ok_or_else(|| missing(path, relative()))?;
            let shown = format!("{name} (built in)");
            Ok((path.to_owned(), shown, (*text).to_owned()))
        }
        SiblingFiles::Beside(recipe) => {
            let shown = normalize_path(&recipe.with_file_name("").join(path));
            let found = fs_err::canonicalize(&shown).ok();
            let Some(identity) = found.filter(|found| found.is_file()) else {
                let help = find_similar_recipe(&shown).map_or_else(relative, |near| {
                    format!("did you mean {near}? It is in the same directory")
                });
                return Err(missing(&shown, help));
            };
            let text = input::read_to_string(&shown).map_err(|error| {
                let help = "a recipe must be a readable text file";
                OpenError::new(error.to_string(), "cannot be read", help)
            })?;
            Ok((identity, shown.display().to_string(), text))
        }
    }
}

/// Finds a similarly named recipe in the directory of the missing file.
fn find_similar_recipe(missing: &Path) -> Option<String> {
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
    let near = closest_match(&wanted, names.iter().map(String::as_str));
    near.map(str::to_owned)
}

/// Prefixes relative host paths with `dir`.
fn rebase_paths(table: &mut DeTable<'_>, section: &'static Section, dir: &Path) {
    for (name, value) in table.iter_mut() {
        if let Some(key) = section.key(name.get_ref()) {
            rebase_value(value.get_mut(), &key.shape(), dir);
        }
    }
}

fn rebase_value(value: &mut DeValue<'_>, shape: &ValueShape, dir: &Path) {
    match (shape, value) {
        (ValueShape::Table(inner) | ValueShape::Tables(inner), DeValue::Table(entries)) => {
            rebase_paths(entries, inner, dir);
        }
        (ValueShape::Tables(_), DeValue::Array(sections)) => {
            for section in sections.iter_mut() {
                rebase_value(section.get_mut(), shape, dir);
            }
        }
        (ValueShape::List(shape), DeValue::Array(items)) => {
            for item in items.iter_mut() {
                rebase_value(item.get_mut(), shape, dir);
            }
        }
        (ValueShape::Text(form), DeValue::String(source))
            if std::ptr::eq(*form, &keys::program::SOURCE_FORM) =>
        {
            if let Ok(GoSource::Local(directory)) = source.parse() {
                *source =
                    format!("./{}", normalize_path(&directory.resolve_in(dir)).display()).into();
            }
        }
        (ValueShape::Text(form), DeValue::String(path)) if is_host_path(form) => {
            let moved = normalize_path(&dir.join(&**path));
            let slash = if path.ends_with('/') { "/" } else { "" };
            *path = format!("{}{slash}", moved.display()).into();
        }
        _ => {}
    }
}
