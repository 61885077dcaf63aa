//! Recipe lookup: by path, in `recipes/` under the working directory, or among the built-in
//! recipes.

pub mod builtin;
pub mod foreign;
pub(crate) mod relations;
pub(crate) mod source;

use crate::error::{RecipeErrors, closest_match};
use crate::extend::{SiblingFiles, SourceText};
use crate::keys;
use crate::load::{LoadedRecipe, load_source};
use crate::lock::defaults::LockedDefaults;
use crate::resolved::Warning;
use foreign::{ForeignFile, detect_foreign_file};
use imgbuild_base::{Classified, ClusterName, ErrorClass, Failure, input};
use relations::{cluster_name, find_base_files};
use source::{RecipeOrigin, RecipeSource};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// The recipe does not exist or cannot be read.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum FindRecipeError {
    #[error("there is no recipe {name:?}")]
    Unknown {
        name: String,
        /// Lists the available recipes and the closest match.
        #[help]
        help: String,
    },
    #[error("reading the recipe")]
    Read(#[from] io::Error),
    #[error("{} is not a recipe: expected UTF-8 text", .0.display())]
    NoText(PathBuf),
    #[error("{} is {}, not a recipe", path.display(), foreign.what)]
    Foreign { path: PathBuf, foreign: ForeignFile },
}

impl Classified for FindRecipeError {
    fn class(&self) -> ErrorClass {
        let hint = match self {
            Self::Unknown { help, .. } => Some(help.clone()),
            Self::Foreign { foreign, .. } => Some(foreign.advice.clone()),
            Self::NoText(_) => Some("`imgbuild init` creates a recipe".to_owned()),
            Self::Read(error) if error.kind() == io::ErrorKind::IsADirectory => Some(
                "pass the path of a recipe; `imgbuild recipes` lists the names that you can use"
                    .to_owned(),
            ),
            Self::Read(_) => None,
        };
        ErrorClass {
            failure: Failure::Recipe,
            hint,
        }
    }
}

impl RecipeSource {
    /// Returns the file name shown in errors and messages.
    pub fn file_name(&self) -> String {
        match &self.origin {
            RecipeOrigin::File(path) => path.display().to_string(),
            RecipeOrigin::Builtin { .. } => format!("{}.toml (built in)", self.name),
        }
    }

    /// Returns the path of the lock file next to the recipe file, whether or not it exists.
    pub fn lock_path(&self) -> Option<PathBuf> {
        match &self.origin {
            RecipeOrigin::File(path) => Some(path.with_extension("lock")),
            RecipeOrigin::Builtin { .. } => None,
        }
    }

    /// Loads and validates the recipe and the files that it extends. Omitted keys use the defaults
    /// in its lock.
    ///
    /// # Errors
    /// Returns [`RecipeErrors`] with every error found.
    pub fn load(&self) -> Result<LoadedRecipe, RecipeErrors> {
        load_source(self.source_text(&self.file_name()), |recipe| {
            self.find_defaults(recipe)
        })
    }

    /// Like `load`, but with the text of a lock that need not be on disk.
    ///
    /// # Errors
    /// Returns [`RecipeErrors`] with every error found.
    pub fn load_with_lock(&self, lock: &str) -> Result<LoadedRecipe, RecipeErrors> {
        load_source(self.source_text(&self.file_name()), |recipe| {
            LockedDefaults::of(recipe, lock)
        })
    }

    /// Like `load`, but for resolving the recipe's packages again.
    ///
    /// # Errors
    /// Returns [`RecipeErrors`] with every error found.
    pub fn load_for_new_lock(&self) -> Result<LoadedRecipe, RecipeErrors> {
        load_source(self.source_text(&self.file_name()), |recipe| {
            let mut defaults = self.find_defaults(recipe);
            defaults.forget_packages();
            defaults
        })
    }

    /// Returns the parser input, with `name` as the file name in errors.
    pub(crate) fn source_text<'w>(&'w self, name: &'w str) -> SourceText<'w> {
        SourceText {
            text: &self.text,
            name,
            siblings: match &self.origin {
                RecipeOrigin::File(path) => SiblingFiles::Beside(path),
                RecipeOrigin::Builtin { .. } => SiblingFiles::Embedded(self.embedded_files()),
            },
        }
    }

    /// Returns the paths and texts of a built-in recipe's files.
    pub fn embedded_files(&self) -> &'static [(&'static str, &'static str)] {
        match (&self.origin, builtin::find(&self.name)) {
            (RecipeOrigin::Builtin { .. }, Some(builtin)) => &builtin.files,
            _ => &[],
        }
    }

    fn find_defaults(&self, recipe: &toml::de::DeTable<'_>) -> LockedDefaults {
        match &self.origin {
            RecipeOrigin::File(path) => input::read_to_string(path.with_extension("lock"))
                .map_or_default(|lock| LockedDefaults::of(recipe, &lock)),
            RecipeOrigin::Builtin { lock } => LockedDefaults::of(recipe, lock),
        }
    }

    /// Returns the first line of the leading comment, which briefly describes the recipe.
    pub fn summary(&self) -> &str {
        self.text
            .lines()
            .next()
            .and_then(|line| line.strip_prefix('#'))
            .unwrap_or_default()
            .trim()
    }
}

/// Finds the recipe `name` relative to `dir`. A name that has a slash or ends in `.toml` is treated
/// as a path, with `recipes/` as a fallback. Otherwise the order is `recipes/NAME.toml`,
/// `NAME.toml`, a built-in recipe, then a file with exactly that name. [`ambiguity_warning`] warns about
/// ambiguous names.
///
/// # Errors
/// Returns [`FindRecipeError`] if the file cannot be read, or if there is no such recipe, in which
/// case it lists the available ones.
pub fn find(name: &str, dir: &Path) -> Result<RecipeSource, FindRecipeError> {
    let is_path = is_path(name);
    if is_path && dir.join(name).exists() {
        return read_recipe(dir, Path::new(name));
    }
    let stem = name.trim_suffix(".toml");
    let own = candidate_files(stem).into_iter();
    if let Some(own) = own
        .filter(|_| !name.contains('/'))
        .find(|own| dir.join(own).is_file())
    {
        return read_recipe(dir, &own);
    }
    if let Some(found) = builtin::find(name) {
        return Ok(found.to_source());
    }
    if dir.join(name).is_file() {
        return read_recipe(dir, Path::new(name));
    }
    let all = list(dir)?;
    let names = || all.iter().map(|source| source.name.as_str());
    let known = format!("available: {}", names().collect::<Vec<_>>().join(", "));
    Err(FindRecipeError::Unknown {
        name: name.to_owned(),
        help: match closest_match(stem, names()) {
            Some(near) => format!("did you mean {near}? {known}"),
            None if is_path => format!("there is no such file; {known}"),
            None if name.is_empty() => known,
            None => format!("{known}; to use a file, pass its path, as in ./{name}.toml"),
        },
    })
}

fn is_path(name: &str) -> bool {
    name.contains('/') || name.ends_with(".toml")
}

/// Returns the files that `name` may refer to, in order of precedence.
fn candidate_files(name: &str) -> [PathBuf; 2] {
    let file = PathBuf::from(format!("{name}.toml"));
    [Path::new("recipes").join(&file), file]
}

/// Reads the recipe at `path`, relative to `dir`.
fn read_recipe(dir: &Path, path: &Path) -> Result<RecipeSource, FindRecipeError> {
    let source = read_source(&dir.join(path), path)?;
    let known: Vec<&str> = keys::RECIPE.keys().map(|key| key.spec.name).collect();
    match detect_foreign_file(&source.text, &known) {
        None => Ok(source),
        Some(foreign) => Err(FindRecipeError::Foreign {
            path: path.to_owned(),
            foreign,
        }),
    }
}

/// Returns a warning if [`find`] had several candidates for `name` in `dir`. Shadowing a built-in
/// recipe is the purpose of `recipes/`, but a file directly in `dir` may do so by accident, so it
/// gets a warning until it has a lock.
pub fn ambiguity_warning(name: &str, dir: &Path, found: &RecipeSource) -> Option<Warning> {
    let RecipeOrigin::File(used) = &found.origin else {
        return None;
    };
    let [first, second] = candidate_files(name);
    if is_path(name) {
        return None;
    }
    if *used == first && dir.join(&second).is_file() {
        return Some(Warning::TwoRecipes {
            used: used.display().to_string(),
            other: format!("./{}", second.display()),
        });
    }
    let is_new = *used == second && !dir.join(used.with_extension("lock")).exists();
    let hides = is_new && builtin::find(name).is_some();
    hides.then(|| Warning::HiddenBuiltin {
        used: used.display().to_string(),
        name: name.to_owned(),
    })
}

/// Lists, in sorted order, every recipe that [`find`] can find by name. Those in `recipes/` shadow
/// those in `dir`, and both shadow built-in recipes. Files that only serve as a base for others are
/// not clusters and are skipped.
///
/// # Errors
/// Fails if a file in `recipes/` cannot be read.
pub fn list(dir: &Path) -> Result<Vec<RecipeSource>, FindRecipeError> {
    let mut all: BTreeMap<String, RecipeSource> = builtin::ALL
        .iter()
        .map(|one| (one.name.to_owned(), one.to_source()))
        .collect();
    for path in toml_files(dir) {
        // Other programs use `.toml` files too.
        if cluster_name(&dir.join(&path)).is_some()
            && let Ok(source) = read_source(&dir.join(&path), &path)
        {
            all.insert(source.name.clone(), source);
        }
    }
    let recipes = dir.join("recipes");
    if recipes.is_dir() {
        let mut files = Vec::new();
        for entry in fs_err::read_dir(&recipes)? {
            let file = PathBuf::from(entry?.file_name());
            if file
                .extension()
                .is_some_and(|extension| extension == "toml")
            {
                let shown = Path::new("recipes").join(&file);
                files.push((shown.clone(), read_source(&recipes.join(&file), &shown)?));
            }
        }
        let texts = files
            .iter()
            .map(|(path, source)| (path.as_path(), source.text.as_str()));
        let bases = find_base_files(texts);
        let files = files.into_iter().filter(|(path, _)| !bases.contains(path));
        all.extend(files.map(|(_, source)| (source.name.clone(), source)));
    }
    Ok(all.into_values().collect())
}

/// Warns about sibling recipes with the same cluster name, which would share this cluster's keys.
/// Skips files that are unreadable or are not recipes.
pub fn duplicate_cluster_warnings(source: &RecipeSource, name: &ClusterName) -> Vec<Warning> {
    let RecipeOrigin::File(own) = &source.origin else {
        return Vec::new();
    };
    let dir = match own.parent() {
        Some(dir) if dir != Path::new("") => dir,
        _ => Path::new("."),
    };
    toml_files(dir)
        .into_iter()
        .filter(|name| own.file_name() != Some(name.as_os_str()))
        .map(|name| dir.join(name))
        .filter(|path| cluster_name(path).is_some_and(|other| other == name.as_str()))
        .map(|path| Warning::SameCluster {
            name: name.clone(),
            file: path.display().to_string(),
        })
        .collect()
}

/// Returns the sorted names of the `.toml` files in `dir`.
fn toml_files(dir: &Path) -> Vec<PathBuf> {
    let dir = match dir {
        dir if dir == Path::new("") => Path::new("."),
        dir => dir,
    };
    let mut names: Vec<PathBuf> = fs_err::read_dir(dir)
        .into_iter()
        .flatten()
        .filter_map(|entry| Some(PathBuf::from(entry.ok()?.file_name())))
        .filter(|name| name.extension().is_some_and(|end| end == "toml"))
        .collect();
    names.sort();
    names
}

/// Reads the file at `path`, using `shown` as its display name.
fn read_source(path: &Path, shown: &Path) -> Result<RecipeSource, FindRecipeError> {
    let text = input::read(path)?;
    let text = String::from_utf8(text).map_err(|_| FindRecipeError::NoText(shown.to_owned()))?;
    let stem = shown.file_stem().unwrap_or_default();
    Ok(RecipeSource {
        name: stem.to_string_lossy().into_owned(),
        origin: RecipeOrigin::File(shown.to_owned()),
        text,
    })
}
