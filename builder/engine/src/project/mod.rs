//! Locates a recipe, its lock, its local files and its output directory.

pub mod authority;
pub mod base_url;
pub mod boot_keys;
pub mod epoch;
mod etcd_variables;
pub mod expiry;
mod firewall_files;
pub mod formats;
pub mod hazards;
pub(crate) mod inputs;
pub mod last_keys;
pub(crate) mod local_content;
pub mod lock_file;
pub mod origin;
pub(crate) mod own_packages;
pub mod passphrase;
pub mod private;
mod public_files;
pub mod release_dirs;
pub mod request;
pub mod role_bypasses;
pub mod secret;
pub(crate) mod source_tree;
mod sources;
mod underline;
pub mod unlocked;
pub mod upkeep;

use crate::lock::{Lock, LockError};
use crate::output::{TemporaryDir, private_temp_dir};
use imgbuild_base::{AnyError, Classified, ErrorClass, Failure, NodeName, input};
use imgbuild_cluster::ComposeNodeError;
use imgbuild_recipe::values::{EtcdRequirement, SourcePath};
use imgbuild_recipe::{
    EditError, FindRecipeError, KeyLocations, LoadedRecipe, LockedDefaults, NodeFileError, Recipe,
    RecipeErrors, RecipeOrigin, RecipeSource, UnlockedLine, resolved,
};
use imgbuild_store::RootOwner;
use lock_file::LockFile;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use unlocked::UnlockedEdits;

/// An error loading a recipe, its lock or one of its local files.
#[derive(Debug, thiserror::Error)]
pub enum ProjectError {
    #[error(transparent)]
    Find(#[from] FindRecipeError),
    #[error("{0}")]
    Mistakes(#[source] RecipeErrors),
    #[error(transparent)]
    Edit(#[from] EditError),
    #[error("{node} sets its own version of etcd")]
    OwnVersion { node: NodeName },
    #[error("the recipe uses Debian's etcd, whose version cannot be chosen")]
    DebianVersion,
    /// The lock file cannot be read. The error includes its path.
    #[error(transparent)]
    ReadLock(io::Error),
    #[error(transparent)]
    Lock(#[from] LockError),
    #[error("the recipe {0} has no lock: its inputs are not pinned")]
    NoLock(String),
    #[error("{0}")]
    Unlocked(#[source] UnlockedEdits),
    #[error("the recipe {0} is built into imgbuild, and so is its lock")]
    BuiltinLock(String),
    #[error(
        "the recipe {name} is built into imgbuild, so it has no directory that could contain \
         {path}"
    )]
    NoDirectory { name: String, path: SourcePath },
    #[error("the recipe is of edition 1, and its files may now come out differently:\n  {}", .0.join("\n  "))]
    FirstEdition(Vec<String>),
    #[error("unpacking the files of a built-in recipe")]
    Unpack(#[source] io::Error),
    #[error(transparent)]
    Template(ComposeNodeError),
    #[error("reading {path}, which the recipe refers to")]
    Source {
        /// The path as written in the recipe.
        path: SourcePath,
        source: AnyError,
    },
}

impl Classified for ProjectError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Find(error) => error.class(),
            Self::Mistakes(error) => error.class(),
            Self::Lock(error) => error.class(),
            Self::Source { source, .. } => source.class(),
            Self::Template(error) => error.class(),
            Self::Edit(error) => error.class(),
            Self::OwnVersion { .. } => Failure::Recipe
                .hint("edit the recipe, then run `imgbuild lock NAME` and `imgbuild deploy NAME`"),
            Self::DebianVersion => Failure::Recipe.hint(
                "change `source` first: set `source = \"build\"` and a `version` of the running \
                 series in [etcd], then run `imgbuild lock NAME` and `imgbuild deploy NAME`",
            ),
            Self::NoDirectory { name, .. } => Failure::Recipe.hint(format!(
                "save the recipe as recipes/{name}.toml and the file next to it"
            )),
            Self::FirstEdition(_) => Failure::Recipe.hint(
                "compare them with the nodes' files, using `imgbuild show NAME --node NODE --file PATH`: \
                 docs/upgrading.md lists the differences. Then set `edition = 2` in [cluster]",
            ),
            Self::Unpack(_) => Failure::Storage.hint("set TMPDIR to a writable directory"),
            Self::ReadLock(_) => Failure::Lock.into(),
            Self::NoLock(_) => Failure::Lock
                .hint("run `imgbuild lock NAME`, and commit the lock together with the recipe"),
            Self::Unlocked(error) => error.class(),
            Self::BuiltinLock(name) => Failure::Lock.hint(format!(
                "copy the recipe with `imgbuild init --from {name}`, then run this command again"
            )),
        }
    }
}

/// A loaded recipe.
#[derive(Clone, Debug)]
pub struct Project {
    source: RecipeSource,
    /// The files of a built-in recipe, unpacked so that they are read like those of any other.
    unpacked: Option<Arc<TemporaryDir>>,
    text: String,
    places: KeyLocations,
    defaults: LockedDefaults,
    /// Lock text that overrides the lock file.
    lock: Option<String>,
    /// `None` for a built-in recipe.
    writer: Option<Arc<LockFile>>,
    /// See [`LoadedRecipe::hazards`].
    hazards: Option<RecipeErrors>,
    /// Private files that the recipe does not name, each with its role.
    private_files: BTreeMap<PathBuf, String>,
    /// The inputs that a preview takes for empty, as the recipe names them.
    pub(crate) skipped: BTreeSet<String>,
    pub recipe: Recipe,
}

impl Project {
    /// Finds and loads a recipe, reporting all of its problems in a single error.
    pub fn find(given: &str) -> Result<Self, ProjectError> {
        let source = imgbuild_recipe::find(given, Path::new(""))?;
        let writer = source.lock_path().map(LockFile::open).map(Arc::new);
        let settled = source.load();
        let mut project = Self::new(source, settled, writer)?;
        let name = &project.recipe.cluster.name;
        let same = imgbuild_recipe::duplicate_cluster_warnings(&project.source, name);
        project.recipe.warnings.extend(same);
        let ambiguity_warning =
            imgbuild_recipe::ambiguity_warning(given, Path::new(""), &project.source);
        project.recipe.warnings.extend(ambiguity_warning);
        let read = |path: &SourcePath| {
            source_tree::read_file(&path.resolve_in(project.source_dir()?)).ok()
        };
        // A release's recipe lacks the private templates.
        if !imgbuild_recipe::is_public_recipe(&project.source.text) {
            let unread = imgbuild_cluster::find_unread_vars(&project.recipe, &read);
            project.recipe.warnings.extend(unread);
        }
        if let RecipeOrigin::File(path) = &project.source.origin {
            project.recipe.warnings.extend(origin::list_warnings(path));
        }
        // Commands that need the lock report its errors.
        if let Ok(Some(lock)) = project.lock() {
            lock.ids.apply(&mut project.recipe);
        }
        Ok(project)
    }

    fn new(
        source: RecipeSource,
        settled: Result<LoadedRecipe, RecipeErrors>,
        writer: Option<Arc<LockFile>>,
    ) -> Result<Self, ProjectError> {
        let LoadedRecipe {
            recipe,
            text,
            places,
            defaults,
            hazards,
        } = settled.map_err(ProjectError::Mistakes)?;
        Ok(Self {
            unpacked: unpack_to_temp_dir(source.embedded_files()).map_err(ProjectError::Unpack)?,
            source,
            text,
            places,
            defaults,
            lock: None,
            writer,
            hazards,
            private_files: BTreeMap::new(),
            skipped: BTreeSet::new(),
            recipe,
        })
    }

    /// Reloads the recipe for resolving its packages again.
    pub fn for_new_lock(&self) -> Result<Self, ProjectError> {
        Self::new(
            self.source.clone(),
            self.source.load_for_new_lock(),
            self.writer.clone(),
        )
    }

    /// Reloads the recipe with the defaults that `lock` pins.
    pub(crate) fn for_lock(&self, lock: &Lock) -> Result<Self, ProjectError> {
        let loaded = self.source.load_with_lock(&lock.to_text()?);
        Self::new(self.source.clone(), loaded, self.writer.clone())
    }

    /// Fails if the owner has yet to check files that today's rules could build differently.
    pub fn check_edition(&self) -> Result<(), ProjectError> {
        let changes = self.recipe.list_edition_changes();
        if changes.is_empty() {
            return Ok(());
        }
        Err(ProjectError::FirstEdition(Vec::from_iter(changes)))
    }

    /// Returns a copy of the project that uses `lock`, which need not be on disk.
    ///
    /// # Errors
    /// Fails if the lock cannot be serialised.
    pub fn with_lock(&self, lock: &Lock) -> Result<Self, LockError> {
        let mut project = self.clone();
        project.lock = Some(lock.to_text()?);
        project.recipe.follow_locked_etcd(&lock.inputs);
        Ok(project)
    }

    /// Returns the project with a different etcd version on all nodes, without writing any files.
    /// The version is set in the recipe's own text, even if it currently comes from a base recipe
    /// that other clusters share.
    pub fn with_etcd(&self, version: EtcdRequirement) -> Result<Self, ProjectError> {
        if self.recipe.etcd_sources() == [resolved::EtcdSource::Debian] {
            return Err(ProjectError::DebianVersion);
        }
        let mut source = self.source.clone();
        source.text = imgbuild_recipe::with_etcd_version(&source.text, version)?;
        let settled = source.load();
        let project = Self::new(source, settled, self.writer.clone())?;
        let is_other = |node: &&resolved::Node| {
            let programs = node.etcd_binaries();
            programs
                .is_some_and(|(source, _)| source.version().is_none_or(|own| !version.matches(own)))
        };
        match project.recipe.nodes.iter().find(is_other) {
            Some(node) => Err(ProjectError::OwnVersion {
                node: node.name.clone(),
            }),
            None => Ok(project),
        }
    }

    /// Maps errors found in a node's content to their locations in the recipe. Returns `None` if
    /// none of them come from the recipe.
    pub(crate) fn locate_node_errors(
        &self,
        node: &NodeName,
        found: &[NodeFileError],
    ) -> Option<RecipeErrors> {
        if found.is_empty() {
            None
        } else {
            self.source.underline(node, found)
        }
    }

    pub fn name(&self) -> &str {
        &self.source.name
    }

    /// Returns the owner of the project's store root. It is identified by absolute path, so recipes
    /// with the same name in different directories stay distinct.
    pub fn root_owner(&self) -> RootOwner {
        let identity = match &self.source.origin {
            // The file was just read, but if it no longer resolves, use the path as given.
            RecipeOrigin::File(path) => fs_err::canonicalize(path)
                .unwrap_or_else(|_| path.clone())
                .to_string_lossy()
                .into_owned(),
            RecipeOrigin::Builtin { .. } => format!("{} (built in)", self.name()),
        };
        RootOwner {
            name: self.name().to_owned(),
            identity,
        }
    }

    /// Returns the recipe's file name, or a placeholder if it has no file.
    pub fn file_name(&self) -> String {
        self.source.file_name()
    }

    /// Returns the recipe merged with those that it extends. Together with the lock, this fully
    /// describes a build.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the text of the recipe file alone, as written.
    pub fn file_text(&self) -> &str {
        &self.source.text
    }

    /// Returns the values that the lock supplies for keys the recipe does not set.
    pub const fn defaults(&self) -> &LockedDefaults {
        &self.defaults
    }

    /// Returns the location of each key, if the recipe extends another file.
    pub const fn places(&self) -> &KeyLocations {
        &self.places
    }

    /// Returns the lock's text and file name, if there is a lock.
    pub fn lock_file(&self) -> Result<Option<(String, String)>, ProjectError> {
        if let Some(text) = &self.lock {
            return Ok(Some((text.clone(), format!("{}.lock", self.name()))));
        }
        match (&self.source.origin, self.source.lock_path()) {
            (RecipeOrigin::Builtin { lock: text }, _) => {
                let name = format!("{}.lock (built in)", self.name());
                Ok(Some(((*text).to_owned(), name)))
            }
            (_, Some(path)) if path.exists() => {
                let text = input::read_to_string(&path).map_err(ProjectError::ReadLock)?;
                Ok(Some((text, path.display().to_string())))
            }
            _ => Ok(None),
        }
    }

    /// Returns the lock, if any, without checking it against the recipe.
    pub fn lock(&self) -> Result<Option<Lock>, ProjectError> {
        Ok(self.written_lock()?.map(Lock::without_credentials))
    }

    /// Like [`Self::lock`], but with any credentials that an older version recorded.
    pub(crate) fn written_lock(&self) -> Result<Option<Lock>, ProjectError> {
        let file = self.lock_file()?;
        Ok(file
            .map(|(text, name)| Lock::parse(&text, &name, &self.text))
            .transpose()?)
    }

    /// Returns the lock for its keys and times, which do not depend on the recipe's packages.
    pub fn existing_lock(&self) -> Result<Lock, ProjectError> {
        let lock = self.lock()?;
        lock.ok_or_else(|| ProjectError::NoLock(self.name().to_owned()))
    }

    /// Returns the lock for a build. It must exist and match the recipe.
    pub fn matching_lock(&self) -> Result<Lock, ProjectError> {
        let lock = self.existing_lock()?;
        match lock.check(&self.recipe) {
            Ok(()) => Ok(lock),
            Err(LockError::OtherRecipe(differences)) => {
                Err(ProjectError::Unlocked(UnlockedEdits {
                    recipe: self.file_name(),
                    lines: self.source.locate_differences(differences),
                }))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the settings that the lock does not have. Errors in the lock itself count as none.
    pub fn list_unlocked_lines(&self) -> Vec<UnlockedLine> {
        match self.matching_lock() {
            Err(ProjectError::Unlocked(edits)) => edits.lines,
            _ => Vec::new(),
        }
    }

    /// Returns the recipe's file, and those that it extends or includes.
    pub fn list_recipe_files(&self) -> Vec<String> {
        self.source.list_files()
    }

    pub fn path(&self) -> Result<&Path, ProjectError> {
        match &self.source.origin {
            RecipeOrigin::File(path) => Ok(path),
            RecipeOrigin::Builtin { .. } => Err(ProjectError::BuiltinLock(self.name().to_owned())),
        }
    }

    /// Returns the path that `imgbuild lock` writes to.
    pub fn lock_path(&self) -> Result<PathBuf, ProjectError> {
        Ok(self.lock_writer()?.path().to_owned())
    }

    /// Returns the file that `imgbuild lock` writes. All copies of a project share it.
    pub fn lock_writer(&self) -> Result<&Arc<LockFile>, ProjectError> {
        let writer = self.writer.as_ref();
        writer.ok_or_else(|| ProjectError::BuiltinLock(self.name().to_owned()))
    }

    /// Returns the directory that the recipe's sources are relative to. A built-in recipe without
    /// files has none.
    pub fn source_dir(&self) -> Option<&Path> {
        match &self.source.origin {
            RecipeOrigin::File(recipe) => Some(recipe.parent().unwrap_or(Path::new(""))),
            RecipeOrigin::Builtin { .. } => self.unpacked.as_deref().map(TemporaryDir::path),
        }
    }

    /// Returns the default path of the cluster secret: next to the recipe, or in the working
    /// directory for a built-in recipe.
    pub fn secret_path(&self) -> PathBuf {
        match &self.source.origin {
            RecipeOrigin::File(path) => path.with_extension("secret"),
            RecipeOrigin::Builtin { .. } => PathBuf::from(format!("{}.secret", self.name())),
        }
    }

    /// Resolves `path` against the recipe's directory, or against the working directory for a
    /// built-in recipe.
    pub fn resolve_path(&self, path: &str) -> PathBuf {
        match &self.source.origin {
            RecipeOrigin::File(recipe) => recipe.with_file_name("").join(path),
            RecipeOrigin::Builtin { .. } => PathBuf::from(path),
        }
    }

    /// Returns the default output directory for images.
    pub fn out_path(&self) -> PathBuf {
        Path::new("images").join(self.name())
    }

    /// Returns the default output directory for releases.
    pub fn release_path(&self) -> PathBuf {
        Path::new("releases").join(self.name())
    }
}

fn unpack_to_temp_dir(files: &[(&str, &str)]) -> io::Result<Option<Arc<TemporaryDir>>> {
    if files.is_empty() {
        return Ok(None);
    }
    let dir = private_temp_dir("imgbuild-")?;
    for (name, text) in files {
        let path = dir.path().join(name);
        fs_err::create_dir_all(path.with_file_name(""))?;
        fs_err::write(path, text)?;
    }
    Ok(Some(Arc::new(dir)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn etcd_version_is_set_in_the_recipe_not_its_base() {
        let dir = tempfile::tempdir().unwrap();
        let base = "[image]\nboard = \"vm\"\n[etcd]\nversion = \"3.6.14\"\n";
        let site = "extends = \"base.toml\"\ncluster.name = \"bern\"\n\
                    network.subnet = \"10.7.0.0/24\"\n\
                    [[node]]\nname = \"a\"\naddress = \"10.7.0.10\"\n";
        fs_err::write(dir.path().join("base.toml"), base).unwrap();
        let path = dir.path().join("bern.toml");
        fs_err::write(&path, site).unwrap();
        let project = Project::find(path.to_str().unwrap()).unwrap();
        assert!(project.places()["etcd.version"].file.ends_with("base.toml"));

        let version = "3.6.16".parse().unwrap();
        let other = project.with_etcd(version).unwrap();
        assert_eq!(
            other.recipe.etcd_sources()[0].version(),
            Some(version.lowest())
        );
        assert!(other.places()["etcd.version"].file.ends_with("bern.toml"));
        assert!(other.file_text().starts_with(site));
        let own = other.file_text().strip_prefix(site).unwrap();
        assert_eq!(own, "\n[etcd]\nversion = \"3.6.16\"\n");
    }
}
