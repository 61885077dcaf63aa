//! Where a recipe's text comes from: a file, `recipes/` below the working directory, or the
//! program itself.

pub mod builtin;
pub mod foreign;
pub(crate) mod relations;
pub(crate) mod source;

use crate::error::{RecipeErrors, nearest};
use crate::extend::SourceText;
use crate::keys;
use crate::load::{LoadedRecipe, resolve};
use crate::lock::defaults::inputs;
use crate::lock::inputs::LockInputs;
use crate::resolved::Warning;
use foreign::{Foreign, recognise};
use imgbuild_base::{Bounded, ByteSize, Classified, ClusterName, ErrorClass, Failure};
use relations::{bases, cluster_name};
use source::{RecipeOrigin, RecipeSource};
use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

/// There is no such recipe, or it cannot be read.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum FindRecipeError {
    #[error("there is no recipe {name:?}")]
    Unknown {
        name: String,
        /// What there is, and the nearest of it.
        #[help]
        help: String,
    },
    #[error("reading the recipe")]
    Read(#[from] io::Error),
    #[error("{} is not a recipe: expected UTF-8 text", .0.display())]
    NoText(PathBuf),
    #[error("{} is {}, not a recipe", path.display(), foreign.what)]
    Foreign { path: PathBuf, foreign: Foreign },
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
    /// What errors and messages call the file.
    #[must_use]
    pub fn file_name(&self) -> String {
        match &self.origin {
            RecipeOrigin::File(path) => path.display().to_string(),
            RecipeOrigin::Builtin { .. } => format!("{}.toml (built in)", self.name),
        }
    }

    /// Where the lock of a recipe file is or will be: next to it.
    #[must_use]
    pub fn lock_path(&self) -> Option<PathBuf> {
        match &self.origin {
            RecipeOrigin::File(path) => Some(path.with_extension("lock")),
            RecipeOrigin::Builtin { .. } => None,
        }
    }

    /// Reads and checks it, and what it extends. What it leaves out is as in its lock.
    ///
    /// # Errors
    /// [`RecipeErrors`] with every mistake.
    pub fn settle(&self) -> Result<LoadedRecipe, RecipeErrors> {
        self.settle_with(self.locked_inputs().as_ref())
    }

    /// The same with today's defaults, for a new lock.
    ///
    /// # Errors
    /// [`RecipeErrors`] with every mistake.
    pub fn settle_anew(&self) -> Result<LoadedRecipe, RecipeErrors> {
        self.settle_with(None)
    }

    fn settle_with(&self, lock: Option<&LockInputs>) -> Result<LoadedRecipe, RecipeErrors> {
        resolve(self.written(&self.file_name()), lock)
    }

    /// As it is read; `name` is what errors call it.
    pub(crate) fn written<'w>(&'w self, name: &'w str) -> SourceText<'w> {
        SourceText {
            text: &self.text,
            name,
            path: match &self.origin {
                RecipeOrigin::File(path) => Some(path),
                RecipeOrigin::Builtin { .. } => None,
            },
        }
    }

    /// What its lock was made for, if there is one that can be read.
    fn locked_inputs(&self) -> Option<LockInputs> {
        match &self.origin {
            RecipeOrigin::File(path) => {
                inputs(&fs_err::read_to_string(path.with_extension("lock")).ok()?)
            }
            RecipeOrigin::Builtin { lock } => inputs(lock),
        }
    }

    /// The first line of its leading comment: what it is, in a few words.
    #[must_use]
    pub fn summary(&self) -> &str {
        self.text
            .lines()
            .next()
            .and_then(|line| line.strip_prefix('#'))
            .unwrap_or_default()
            .trim()
    }
}

/// Finds the recipe called `name`, seen from the directory `dir`: a path when it has a slash
/// or ends in `.toml`, for which `recipes/` is looked through as well; else `recipes/NAME.toml`; else
/// `NAME.toml`; else a built-in; else the file of that very name. [`doubt`] says where another one may have
/// been meant.
///
/// # Errors
/// [`FindRecipeError`] when there is none, listing what there is, or the file cannot be read.
pub fn find(name: &str, dir: &Path) -> Result<RecipeSource, FindRecipeError> {
    let is_path = is_path(name);
    if is_path && dir.join(name).exists() {
        return read_recipe(dir, Path::new(name));
    }
    let stem = name.strip_suffix(".toml").unwrap_or(name);
    let own = own_files(stem).into_iter();
    if let Some(own) = own
        .filter(|_| !name.contains('/'))
        .find(|own| dir.join(own).is_file())
    {
        return read_recipe(dir, &own);
    }
    if let Some(found) = builtin::find(name) {
        return Ok(found.source());
    }
    if dir.join(name).is_file() {
        return read_recipe(dir, Path::new(name));
    }
    let all = list(dir)?;
    let names = || all.iter().map(|source| source.name.as_str());
    let known = format!("available: {}", names().collect::<Vec<_>>().join(", "));
    Err(FindRecipeError::Unknown {
        name: name.to_owned(),
        help: match nearest(stem, names()) {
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

/// The files that a name may stand for, the first one before the others.
fn own_files(name: &str) -> [PathBuf; 2] {
    let file = PathBuf::from(format!("{name}.toml"));
    [Path::new("recipes").join(&file), file]
}

/// Reads the recipe at `path` below `dir`.
fn read_recipe(dir: &Path, path: &Path) -> Result<RecipeSource, FindRecipeError> {
    let source = read(&dir.join(path), path)?;
    let known: Vec<&str> = keys::RECIPE.keys().map(|key| key.spec.name).collect();
    match recognise(&source.text, &known) {
        None => Ok(source),
        Some(foreign) => Err(FindRecipeError::Foreign {
            path: path.to_owned(),
            foreign,
        }),
    }
}

/// A warning where [`find`] had a choice for `name`, seen from `dir`. That a recipe in `recipes/` hides a
/// built-in one is what that directory is for; one next to other files may be there by chance, until it has
/// a lock.
#[must_use]
pub fn doubt(name: &str, dir: &Path, found: &RecipeSource) -> Option<Warning> {
    let RecipeOrigin::File(used) = &found.origin else {
        return None;
    };
    let [first, second] = own_files(name);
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

/// Every recipe that [`find`] finds by name, sorted: those of `recipes/` hide those in `dir` itself, and both
/// built-in ones. Files there that only others extend are not clusters, and left out.
///
/// # Errors
/// When a file there cannot be read.
pub fn list(dir: &Path) -> Result<Vec<RecipeSource>, FindRecipeError> {
    let mut all: BTreeMap<String, RecipeSource> = builtin::ALL
        .iter()
        .map(|one| (one.name.to_owned(), one.source()))
        .collect();
    for path in toml_files(dir) {
        // Other programs have such files too.
        if cluster_name(&dir.join(&path)).is_some()
            && let Ok(source) = read(&dir.join(&path), &path)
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
                files.push((shown.clone(), read(&recipes.join(&file), &shown)?));
            }
        }
        let texts = files
            .iter()
            .map(|(path, source)| (path.as_path(), source.text.as_str()));
        let bases = bases(texts);
        let files = files.into_iter().filter(|(path, _)| !bases.contains(path));
        all.extend(files.map(|(_, source)| (source.name.clone(), source)));
    }
    Ok(all.into_values().collect())
}

/// Warnings of the recipes next to this one whose cluster has the same name: they would share its
/// keys. Files that cannot be read or are not recipes are passed over.
#[must_use]
pub fn same_cluster(source: &RecipeSource, name: &ClusterName) -> Vec<Warning> {
    let RecipeOrigin::File(own) = &source.origin else {
        return Vec::new();
    };
    let dir = match own.parent() {
        Some(dir) if dir != Path::new("") => dir,
        _ => Path::new("."),
    };
    let others = toml_files(dir).into_iter();
    others
        .filter(|name| own.file_name() != Some(name.as_os_str()))
        .map(|name| dir.join(name))
        .filter(|path| cluster_name(path).is_some_and(|other| other == name.as_str()))
        .map(|path| Warning::SameCluster {
            name: name.clone(),
            file: path.display().to_string(),
        })
        .collect()
}

/// The names of the files in a directory that end in `.toml`, sorted.
fn toml_files(dir: &Path) -> Vec<PathBuf> {
    let dir = match dir {
        dir if dir == Path::new("") => Path::new("."),
        dir => dir,
    };
    let entries = fs_err::read_dir(dir).into_iter().flatten();
    let names = entries.filter_map(|entry| Some(PathBuf::from(entry.ok()?.file_name())));
    let mut names: Vec<PathBuf> = names
        .filter(|name| name.extension().is_some_and(|end| end == "toml"))
        .collect();
    names.sort();
    names
}

/// More than any recipe has, with files in it; a device has no end.
const LARGEST: ByteSize = ByteSize::mib(64);

/// Reads the file at `path`, which is called `shown`.
fn read(path: &Path, shown: &Path) -> Result<RecipeSource, FindRecipeError> {
    let mut text = Vec::new();
    let file = fs_err::File::open(path)?;
    Bounded::new(file, LARGEST, shown.display().to_string()).read_to_end(&mut text)?;
    let text = String::from_utf8(text).map_err(|_| FindRecipeError::NoText(shown.to_owned()))?;
    let stem = shown.file_stem().unwrap_or_default();
    Ok(RecipeSource {
        name: stem.to_string_lossy().into_owned(),
        origin: RecipeOrigin::File(shown.to_owned()),
        text,
    })
}
