//! The inputs that git does not show to a reviewer, because it ignores them or filters them.

use super::git::find_filtered;
use super::revision::{Locator, RecipeState};
use crate::output::gitignore::{PrivateFile, find_checkout, is_ignored_by_git, is_ignored_in};
use crate::project::Project;
use crate::project::inputs::InputKind;
use imgbuild_base::{Failure, input, normalize_path};
use imgbuild_cluster::RecipeFiles;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::values::Var;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use toml::Value;

pub const HIDDEN: &str = "<hidden>";

/// A shorter text may be part of any line.
const MIN_PART_LENGTH: usize = 4;

#[derive(Debug)]
pub(super) struct PrivateSources {
    state: RecipeState,
    filtered: BTreeSet<PathBuf>,
    /// The answers of [`Self::contains`], which reads git's patterns. Most nodes have the same files.
    known: Mutex<BTreeMap<PathBuf, bool>>,
    /// The values of the variables that private parts of the recipe set.
    variables: BTreeSet<String>,
    /// Each line of any value that private files add to others.
    texts: BTreeSet<String>,
}

impl PrivateSources {
    pub(super) fn find(state: &RecipeState, sources: &RecipeFiles) -> Self {
        let project = &state.project;
        let parts = Vec::from_iter(project.list_recipe_files().into_iter().map(PathBuf::from));
        let files = parts.iter().cloned().chain(list_sources(project, sources));
        let located = files.flat_map(|file| Vec::from_iter(state.locator().locate(&file)));
        let mut private = Self {
            filtered: list_filtered(located),
            known: Mutex::default(),
            state: state.clone(),
            variables: BTreeSet::new(),
            texts: BTreeSet::new(),
        };
        for part in parts {
            if let Some(table) = private.read(&part).and_then(|text| text.parse().ok()) {
                private.add_value(&Value::Table(table), false);
            }
        }
        for list in project
            .recipe
            .snapshots
            .iter()
            .flat_map(|it| &it.recipients)
        {
            let text = private.read(&project.resolve_path(&list.to_string()));
            private.add_text(&text.unwrap_or_default());
        }
        private
    }

    pub(super) fn contains(&self, file: &Path) -> bool {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let answer = known.entry(file.to_owned());
        *answer.or_insert_with(|| self.is_private(file))
    }

    fn is_private(&self, file: &Path) -> bool {
        let revision = self.state.revision.as_ref();
        let is_borrowed = |path: &Path| revision.is_some_and(|it| it.borrowed.contains(path));
        self.is_filtered(file)
            || self
                .state
                .locator()
                .locate(file)
                .any(|path| is_borrowed(&path))
            || is_ignored(self.state.locator(), PrivateFile::File(file))
    }

    pub(super) fn is_filtered(&self, file: &Path) -> bool {
        self.state
            .locator()
            .locate(file)
            .any(|path| self.filtered.contains(&path))
    }

    /// Returns a file's text if it is private.
    fn read(&self, file: &Path) -> Option<String> {
        let text = self.contains(file).then(|| input::read_to_string(file));
        text?.ok()
    }

    fn add_value(&mut self, value: &Value, is_variable: bool) {
        let text = match value {
            Value::String(text) => text.replace("\r\n", "\n"),
            Value::Array(items) => {
                return items.iter().for_each(|it| self.add_value(it, is_variable));
            }
            Value::Table(table) => {
                for (key, inner) in table {
                    self.add_value(inner, is_variable || key == "vars");
                    // A template can list the keys of a variable that is a table.
                    let keys = inner.as_table().filter(|_| is_variable).into_iter();
                    keys.flat_map(toml::Table::keys)
                        .for_each(|it| self.add_text(it));
                }
                return;
            }
            Value::Boolean(_) => return,
            Value::Integer(_) | Value::Float(_) | Value::Datetime(_) => value.to_string(),
        };
        self.add_text(&text);
        self.variables.extend(is_variable.then_some(text));
    }

    fn add_text(&mut self, text: &str) {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        self.texts.extend(lines.map(str::to_owned));
    }

    /// Replaces the private variables, since a template may encode them. Numbers differ for each `variant`.
    pub(super) fn mask_variables(&self, recipe: &mut Recipe, variant: u8) {
        recipe.replace_vars(&|value| {
            let (text, stand_in) = match value {
                Var::Text(text) => (text.clone(), Var::Text(HIDDEN.to_owned())),
                Var::Integer(number) => (number.to_string(), Var::Integer(variant.into())),
                Var::Float(number) => (number.to_string(), Var::Integer(variant.into())),
                Var::Flag(_) | Var::List(_) | Var::Table(_) => return None,
            };
            self.variables.contains(&text).then_some(stand_in)
        });
    }

    /// Replaces the private values in a line.
    pub(super) fn redact(&self, line: &str) -> String {
        if self.texts.contains(line.trim()) {
            return line.replacen(line.trim(), HIDDEN, 1);
        }
        let parts = self.texts.iter().filter(|it| it.len() >= MIN_PART_LENGTH);
        let mut found = Vec::from_iter(parts.filter(|part| line.contains(*part)));
        // One may be inside another.
        found.sort_by_key(|part| std::cmp::Reverse(part.len()));
        (found.iter()).fold(line.to_owned(), |line, part| line.replace(*part, HIDDEN))
    }
}

/// Returns the name of a private file that an error may quote, for a recipe that need not load.
pub fn find_quoted_file(recipe: &str, error: &str) -> Option<PathBuf> {
    let source = imgbuild_recipe::find(recipe, Path::new("")).ok()?;
    let mut files = Vec::from_iter(source.list_files().into_iter().map(PathBuf::from));
    let recipe = files.first()?.clone();
    if let Ok(project) = Project::find(&recipe.to_string_lossy()) {
        files.extend(list_sources(&project, &project.readable_sources()));
    }
    let is_named = |file: &Path| {
        file.file_name()
            .is_some_and(|it| error.contains(&*it.to_string_lossy()))
    };
    files.retain(|file| is_named(file) && file.is_file());
    let locator = Locator {
        recipe: Some(&recipe),
        revision: None,
    };
    let filtered = list_filtered(files.iter().flat_map(|file| locator.locate(file)));
    files.into_iter().find(|file| {
        locator.locate(file).any(|path| filtered.contains(&path))
            || *file != recipe && is_ignored(locator, PrivateFile::File(file))
    })
}

/// Returns the files whose content nodes or the admin bundle get.
fn list_sources(project: &Project, sources: &RecipeFiles) -> Vec<PathBuf> {
    let inputs = project.list_inputs().into_iter();
    let files = inputs.filter_map(|(path, kind)| (kind == InputKind::File).then_some(path));
    let files = files.chain(sources.list_tree_entries());
    files.map(|path| project.resolve_path(&path)).collect()
}

/// Whether git ignores one of the recipe's files, which need not exist, or the file is in no checkout while the
/// recipe is.
pub(super) fn is_ignored(locator: Locator<'_>, file: PrivateFile<'_>) -> bool {
    let recipe = locator.recipe.and_then(|it| locator.locate(it).next());
    let top = recipe.and_then(|recipe| find_checkout(&recipe));
    let is_ignored = |path: &Path| match &top {
        Some(top) => is_ignored_in(top, file.with_path(path)),
        None => is_ignored_by_git(file.with_path(path)),
    };
    let is_loose = |path: &Path| top.is_some() && path.exists() && find_checkout(path).is_none();
    let written = std::path::absolute(file.path()).unwrap_or_default();
    let written = locator.original_of(normalize_path(&written));
    let mut located = locator.locate(file.path());
    is_ignored(&written)
        || located.any(|path| path != written && is_ignored(&path) || is_loose(&path))
}

fn list_filtered(files: impl Iterator<Item = PathBuf>) -> BTreeSet<PathBuf> {
    let mut checkouts = BTreeMap::<PathBuf, Vec<PathBuf>>::new();
    for file in files {
        if let Some(top) = find_checkout(&file) {
            checkouts.entry(top).or_default().push(file);
        }
    }
    let find = |(top, files): (PathBuf, Vec<PathBuf>)| {
        match find_filtered(&top, files.iter().map(PathBuf::as_path)) {
            Ok(filtered) => filtered,
            // Without git, nothing has been decrypted.
            Err(error) if error.class().failure == Failure::Other => BTreeSet::new(),
            Err(_) => files.into_iter().collect(),
        }
    };
    checkouts.into_iter().flat_map(find).collect()
}
