//! Loads a recipe as it is in a git revision, with the files that it names and no others.
//!
//! Git cannot have the files that it ignores. The revision borrows those of the checkout, so they are not compared.

use super::export::{Export, GitTree};
use super::git::{Git, OTHER_WAY, split_records};
use crate::output::gitignore::{PrivateFile, is_ignored_in};
use crate::output::{TemporaryDir, private_temp_dir};
use crate::project::inputs::InputKind;
use crate::project::{Project, source_tree};
use imgbuild_base::{AnyError, Classified, ErrorClass, Failure, Kind, normalize_path};
use imgbuild_golang::LocalModule;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A recipe in the checkout or in a revision.
#[derive(Clone, Debug)]
pub struct RecipeState {
    pub project: Project,
    pub revision: Option<Arc<Revision>>,
}

impl From<Project> for RecipeState {
    fn from(project: Project) -> Self {
        let revision = None;
        Self { project, revision }
    }
}

impl RecipeState {
    /// Returns the recipe of `project` as it was in `revision`, where it may have had a different path, or `None` if
    /// it is new. Neither the checkout nor its index changes.
    pub fn in_revision(project: &Project, revision: &str) -> Result<Option<Self>, AnyError> {
        let recipe = resolve_dir(project.path()?)?;
        let tree = find_tree(&recipe.with_file_name(""), revision)?;
        let load = |former: &Path| Revision::new(revision, &tree, former, &recipe)?.load();
        if let Some(state) = load(&recipe)? {
            return Ok(Some(state));
        }
        let command = "diff -z --name-only --no-renames --diff-filter=D";
        let git = Git::new(&tree.top, command).args([&tree.id, "--", "*.lock"]);
        let deleted = git.run(b"")?;
        let recipes = split_records(&deleted).map(|it| tree.top.join(it).with_extension("toml"));
        let mut states = recipes.filter_map(|former| load(&former).ok()?);
        Ok(states.find(|state| is_same_cluster(&state.project, project)))
    }

    /// Says so if an error is that of a revision.
    pub fn explain(&self, error: AnyError) -> AnyError {
        match &self.revision {
            Some(revision) => revision.explain(error),
            None => error,
        }
    }

    pub(super) fn locator(&self) -> Locator<'_> {
        Locator {
            recipe: self.project.path().ok(),
            revision: self.revision.as_deref(),
        }
    }
}

/// Finds the paths in the checkout that a recipe's files stand for.
#[derive(Clone, Copy)]
pub(super) struct Locator<'a> {
    pub(super) recipe: Option<&'a Path>,
    pub(super) revision: Option<&'a Revision>,
}

impl Locator<'_> {
    /// Returns the path of a file, and that of its target if it is a link.
    pub(super) fn locate(self, file: &Path) -> impl Iterator<Item = PathBuf> {
        let target = file.is_symlink().then(|| fs_err::canonicalize(file).ok());
        let paths = resolve_dir(file).into_iter().chain(target.flatten());
        paths.map(move |path| self.original_of(path))
    }

    /// For an absolute path whose links stay as they are.
    pub(super) fn original_of(self, file: PathBuf) -> PathBuf {
        let original = self.revision.and_then(|it| it.export.original_of(&file));
        original.unwrap_or(file)
    }
}

/// Makes a path absolute, and resolves the links before its last component, as far as they exist.
fn resolve_dir(path: &Path) -> Result<PathBuf, AnyError> {
    let path = std::path::absolute(path)?;
    let dir = path.ancestors().skip(1).find(|dir| dir.exists());
    let dir = dir.unwrap_or(&path);
    let rest = path.trim_prefix(dir);
    Ok(normalize_path(&fs_err::canonicalize(dir)?.join(rest)))
}

fn find_tree(dir: &Path, revision: &str) -> Result<GitTree, AnyError> {
    let top = Git::new(dir, "rev-parse --show-toplevel").text();
    let top = top.map_err(|it| it.hint(format!("commit the recipe and its lock, {OTHER_WAY}")))?;
    let git = Git::new(dir, "rev-parse --verify --end-of-options");
    let id = git.args([format!("{revision}^{{tree}}")]).text();
    let id = id.map_err(|error| {
        let error = error.while_doing(format!("looking for the revision {revision}"));
        error.hint(format!(
            "pass an existing one with --rev, fetch it, {OTHER_WAY}"
        ))
    })?;
    let top = top.into();
    Ok(GitTree { top, id })
}

fn is_same_cluster(one: &Project, other: &Project) -> bool {
    let secret = |project: &Project| project.existing_lock().ok()?.secret;
    one.recipe.cluster.name == other.recipe.cluster.name
        || secret(one).is_some_and(|own| Some(own) == secret(other))
}

/// An error in a revision's files.
#[derive(Debug, thiserror::Error)]
#[error("the recipe cannot be built as it is in {revision}")]
pub struct RevisionError {
    pub revision: String,
    /// The temporary directory that the cause names instead of the checkout.
    pub copy: PathBuf,
    pub cause: AnyError,
}

impl Classified for RevisionError {
    fn class(&self) -> ErrorClass {
        let failure = self.cause.class().failure;
        failure.hint(format!("pass a different revision with --rev, {OTHER_WAY}"))
    }
}

/// A revision's files, in a temporary directory.
#[derive(Debug)]
pub struct Revision {
    pub name: String,
    tree: GitTree,
    /// The recipe's path in the revision, and in the checkout.
    former: PathBuf,
    recipe: PathBuf,
    export: Export,
    pub(super) borrowed: BTreeSet<PathBuf>,
    _files: TemporaryDir,
}

impl Revision {
    fn new(name: &str, tree: &GitTree, former: &Path, recipe: &Path) -> Result<Self, AnyError> {
        let files = private_temp_dir("imgbuild-diff-")?.remove_even_after_kill()?;
        Ok(Self {
            name: name.to_owned(),
            tree: tree.clone(),
            former: former.to_owned(),
            recipe: recipe.to_owned(),
            export: Export::new(files.path())?,
            borrowed: BTreeSet::new(),
            _files: files,
        })
    }

    /// Returns the files that are those of the checkout.
    pub fn list_borrowed(&self) -> impl Iterator<Item = String> {
        self.borrowed.iter().map(|path| self.shorten(path))
    }

    /// Returns the files with a filter, such as git-crypt's, that have a different object ID in the checkout.
    pub fn list_changed_filtered(&self) -> impl Iterator<Item = String> {
        (self.export.changed_filtered.iter()).map(|path| self.shorten(path))
    }

    fn shorten(&self, path: &Path) -> String {
        let beside = path.strip_prefix(self.former.with_file_name(""));
        let short = beside.or_else(|_| path.strip_prefix(&self.tree.top));
        short.unwrap_or(path).display().to_string()
    }

    fn explain(&self, cause: AnyError) -> AnyError {
        if !matches!(cause.class().failure, Failure::Recipe | Failure::Lock) {
            return cause.while_doing(format!("reading {}", self.name));
        }
        let (revision, copy) = (self.name.clone(), self.export.copy_of(&self.tree.top));
        AnyError::from(RevisionError {
            revision,
            copy,
            cause,
        })
    }

    fn load(mut self) -> Result<Option<RecipeState>, AnyError> {
        let former = self.former.clone();
        self.export.add(&self.tree, vec![former.clone()])?;
        if !self.export.has(&former) {
            return Ok(None);
        }
        self.add_recipe_files()?;
        let project = Project::find(&self.export.copy_of(&former).to_string_lossy());
        let project = project.map_err(|error| self.explain(error.into()))?;
        self.add_inputs(&project)?;
        let revision = Some(Arc::new(self));
        Ok(Some(RecipeState { project, revision }))
    }

    /// Copies the lock, and the files that the recipe extends or includes.
    fn add_recipe_files(&mut self) -> Result<(), AnyError> {
        let mut known = BTreeSet::new();
        let mut next = vec![self.former.clone(), self.former.with_extension("lock")];
        while !next.is_empty() {
            self.add_files(next.clone())?;
            let recipes = next
                .iter()
                .filter(|it| **it != self.former.with_extension("lock"));
            let named =
                recipes.flat_map(|it| imgbuild_recipe::list_references(&self.export.copy_of(it)));
            let named = named.filter_map(|copy| self.export.original_of(&copy));
            next = named.filter(|path| known.insert(path.clone())).collect();
        }
        Ok(())
    }

    fn add_inputs(&mut self, project: &Project) -> Result<(), AnyError> {
        let (inputs, dir) = (project.list_inputs(), self.former.with_file_name(""));
        let list = |kinds: &[InputKind]| {
            let chosen = inputs.iter().filter(|(_, kind)| kinds.contains(kind));
            Vec::from_iter(chosen.map(|(path, _)| normalize_path(&dir.join(path))))
        };
        self.add_files(list(&[InputKind::File]))?;
        // A preview does without a missing secret, and the store has the package that the lock pins.
        let optional = list(&[InputKind::Secret, InputKind::Package]);
        self.export.add(&self.tree, optional)?;
        for tree in self.export.add(&self.tree, list(&[InputKind::Tree]))? {
            self.borrow_entries(&tree)?;
        }
        self.add_modules(list(&[InputKind::GoModule]))
    }

    fn add_files(&mut self, paths: Vec<PathBuf>) -> Result<(), AnyError> {
        for path in self.export.add(&self.tree, paths)? {
            let own = self.find_in_checkout(&path);
            if !self.export.has(&path)
                && own.exists()
                && self.is_beyond_git(PrivateFile::File(&own))
            {
                fs_err::os::unix::fs::symlink(own, self.export.prepare(&path)?)?;
                self.borrowed.insert(path);
            }
        }
        Ok(())
    }

    /// Links in a tree are not followed, so these are copies.
    fn borrow_entries(&mut self, tree: &Path) -> Result<(), AnyError> {
        let own_tree = self.find_in_checkout(tree);
        // The checkout's recipe may no longer have this tree. If it does, it reports the error.
        let entries = source_tree::read(&own_tree, &self.recipe.with_file_name(""));
        for entry in entries.unwrap_or_default() {
            let inner = entry.path.as_ref().map_or("", |path| path.as_str());
            let [path, own] = [tree, &own_tree].map(|root| normalize_path(&root.join(inner)));
            let file = match entry.kind {
                Kind::Directory => PrivateFile::Directory(&own),
                _ => PrivateFile::File(&own),
            };
            if self.export.has(&path) || !self.is_beyond_git(file) {
                continue;
            }
            match &entry.kind {
                Kind::File(body) => {
                    (self.export).write_file(&path, body.bytes(), entry.is_executable)?;
                }
                Kind::Symlink(target) => {
                    fs_err::os::unix::fs::symlink(target, self.export.prepare(&path)?)?;
                }
                Kind::Directory | Kind::CharDevice { .. } => {
                    fs_err::create_dir(self.export.prepare(&path)?)?;
                }
            }
            self.borrowed.insert(path);
        }
        Ok(())
    }

    /// Copies Go modules, with the directories that their go.mod or their links name.
    fn add_modules(&mut self, dirs: Vec<PathBuf>) -> Result<(), AnyError> {
        let mut dirs = self.export.add(&self.tree, dirs)?;
        let replaced = dirs.iter().flat_map(|dir| {
            let named = LocalModule::list_replacements(&self.export.copy_of(dir));
            named.into_iter().map(|it| normalize_path(&dir.join(it)))
        });
        let replaced = Vec::from_iter(replaced);
        dirs.extend(self.export.add(&self.tree, replaced)?);
        let links = self.export.links.iter();
        let links = links.filter(|link| dirs.iter().any(|dir| link.starts_with(dir)));
        let links = Vec::from_iter(links.cloned());
        self.export.add(&self.tree, links).map(drop)
    }

    /// A file that is not in git has moved with its recipe.
    fn find_in_checkout(&self, path: &Path) -> PathBuf {
        let inner = path.strip_prefix(self.former.with_file_name("")).ok();
        let moved = inner.map(|inner| self.recipe.with_file_name("").join(inner));
        (moved.filter(|moved| moved.exists())).unwrap_or_else(|| path.to_owned())
    }

    fn is_beyond_git(&self, file: PrivateFile<'_>) -> bool {
        !file.path().starts_with(&self.tree.top) || is_ignored_in(&self.tree.top, file)
    }
}
