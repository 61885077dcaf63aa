//! Garbage collection roots, which record what each recipe's latest builds used.

use crate::error::StoreError;
use crate::files::{list_directory, remove_if_exists, write_synced};
use crate::layout::StoreLayout;
use crate::lock;
use crate::result::{KindError, StepKey};
use crate::store::Store;
use imgbuild_base::{Digest, Hasher};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

/// The owner of a root.
///
/// Recipes with the same name in different directories are different owners.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RootOwner {
    /// Display name, which is the recipe's name.
    pub name: String,
    /// Unique identifier, such as the recipe's absolute path.
    pub identity: String,
}

impl RootOwner {
    /// Returns the root's file name: the SHA-256 of the fields `imgbuild root` and the identity.
    fn file_name(&self) -> Digest {
        let mut hasher = Hasher::new();
        hasher.field("imgbuild root").field(&self.identity);
        hasher.finish()
    }
}

/// The extent to which a build covered its recipe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// A full build, which replaces the existing root.
    Whole,
    /// A build of only some nodes or formats, which adds to the existing root.
    Part,
}

/// Step results and objects to protect from garbage collection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RootContent {
    /// Steps whose results are kept.
    pub steps: BTreeSet<StepKey>,
    /// Objects that are kept independently of any result.
    pub objects: BTreeSet<Digest>,
}

/// The JSON content of a root file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Root {
    owner: RootOwner,
    /// Entries used by the last full build.
    whole: Option<RootEntry>,
    /// Entries used since then by partial builds with different inputs.
    part: Option<RootEntry>,
}

/// The results and objects used with one version of the inputs.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RootEntry {
    /// Digest of the inputs, such as the lock.
    state: Digest,
    /// Step keys, as strings.
    steps: BTreeSet<String>,
    objects: BTreeSet<Digest>,
}

impl Root {
    fn new(owner: &RootOwner) -> Self {
        Self {
            owner: owner.clone(),
            whole: None,
            part: None,
        }
    }

    /// Adds the entries that a build used.
    fn add(&mut self, state: Digest, coverage: Coverage, content: &RootContent) {
        let is_same =
            |entry: &Option<RootEntry>| entry.as_ref().is_some_and(|it| it.state == state);
        let entry = match coverage {
            Coverage::Whole => {
                self.part = None;
                self.whole.insert(RootEntry::empty(state))
            }
            // Same inputs as the last full build, so extend its entry.
            Coverage::Part if is_same(&self.whole) => {
                self.whole.get_or_insert_with(|| RootEntry::empty(state))
            }
            Coverage::Part if is_same(&self.part) => {
                self.part.get_or_insert_with(|| RootEntry::empty(state))
            }
            Coverage::Part => self.part.insert(RootEntry::empty(state)),
        };
        entry
            .steps
            .extend(content.steps.iter().map(StepKey::to_string));
        entry.objects.extend(&content.objects);
    }
}

impl RootEntry {
    fn empty(state: Digest) -> Self {
        Self {
            state,
            steps: BTreeSet::new(),
            objects: BTreeSet::new(),
        }
    }
}

/// A file under `roots/`.
struct RootFile {
    path: PathBuf,
    /// `None` for a legacy root, which records no owner.
    owner: Option<RootOwner>,
    name: String,
    content: RootContent,
}

impl RootFile {
    /// Reads a root in the current format, or in the legacy one with a step key or digest per line.
    fn read(name: String, path: PathBuf) -> Result<Self, StoreError> {
        let text = fs_err::read_to_string(&path).map_err(StoreError::at("reading", &path))?;
        // An unreadable root is an error, or gc could remove what it protects.
        let wrong = |why: String| {
            let why = io::Error::new(io::ErrorKind::InvalidData, why);
            StoreError::io("reading", &path, why)
        };
        if !text.starts_with('{') {
            let content = parse_legacy_root(&text).map_err(wrong)?;
            return Ok(Self {
                path,
                owner: None,
                name,
                content,
            });
        }
        let root: Root = serde_json::from_str(&text).map_err(|error| wrong(error.to_string()))?;
        let mut content = RootContent::default();
        for entry in root.whole.into_iter().chain(root.part) {
            let steps = entry
                .steps
                .iter()
                .map(|step| step.parse())
                .collect::<Result<Vec<StepKey>, KindError>>();
            content
                .steps
                .extend(steps.map_err(|error| wrong(error.to_string()))?);
            content.objects.extend(entry.objects);
        }
        Ok(Self {
            path,
            name: root.owner.name.clone(),
            owner: Some(root.owner),
            content,
        })
    }

    fn is_called(&self, name: &str) -> bool {
        self.name == name
    }

    fn is_identified_by(&self, identity: &str) -> bool {
        self.owner
            .as_ref()
            .is_some_and(|owner| owner.identity == identity)
    }

    /// Returns the name shown to users.
    fn label(&self) -> String {
        match &self.owner {
            Some(owner) => format!("{} ({})", owner.name, owner.identity),
            None => self.name.clone(),
        }
    }
}

fn parse_legacy_root(text: &str) -> Result<RootContent, String> {
    let mut content = RootContent::default();
    for line in text.lines() {
        if let Ok(step) = line.parse() {
            content.steps.insert(step);
        } else if let Ok(digest) = line.parse() {
            content.objects.insert(digest);
        } else {
            return Err(format!("{line:?} is neither a step key nor a SHA-256"));
        }
    }
    Ok(content)
}

/// The combined roots of a store, excluding those being forgotten.
#[derive(Debug, Default)]
pub(crate) struct Roots {
    pub(crate) kept: RootContent,
    pub(crate) forgotten: Vec<PathBuf>,
}

impl Roots {
    /// Reads all roots. `forget` contains owner names or identities.
    pub(crate) fn read(
        layout: &StoreLayout,
        forget: &BTreeSet<String>,
    ) -> Result<Self, StoreError> {
        let all = read_all(layout)?;
        let mut forgotten = BTreeSet::new();
        for name in forget {
            forgotten.extend(find_root_files(&all, name)?);
        }
        let mut roots = Self::default();
        for file in all {
            if forgotten.contains(&file.path) {
                continue;
            }
            roots.kept.steps.extend(file.content.steps);
            roots.kept.objects.extend(file.content.objects);
        }
        roots.forgotten = forgotten.into_iter().collect();
        Ok(roots)
    }
}

fn read_all(layout: &StoreLayout) -> Result<Vec<RootFile>, StoreError> {
    list_directory(&layout.roots())?
        .into_iter()
        .map(|(name, path)| RootFile::read(name, path))
        .collect()
}

/// The files of the root that `name` refers to.
fn find_root_files(all: &[RootFile], name: &str) -> Result<Vec<PathBuf>, StoreError> {
    let paths = |files: Vec<&RootFile>| files.iter().map(|file| file.path.clone()).collect();
    let identified: Vec<&RootFile> = all.iter().filter(|it| it.is_identified_by(name)).collect();
    if !identified.is_empty() {
        return Ok(paths(identified));
    }
    let called: Vec<&RootFile> = all.iter().filter(|it| it.is_called(name)).collect();
    let owners: Vec<&RootOwner> = called.iter().filter_map(|it| it.owner.as_ref()).collect();
    if called.is_empty() {
        return Err(StoreError::NoRoot {
            name: name.to_owned(),
            roots: all.iter().map(RootFile::label).collect(),
        });
    }
    if owners.len() > 1 {
        return Err(StoreError::AmbiguousRoot {
            name: name.to_owned(),
            identities: owners.iter().map(|it| it.identity.clone()).collect(),
        });
    }
    Ok(paths(called))
}

impl Store {
    /// Protects what a build of `owner` used from garbage collection. `state` is a digest of the
    /// build's inputs, such as its lock.
    ///
    /// A full build replaces the owner's previous root. A partial build adds to it while the inputs
    /// stay the same. Entries from partial builds with older inputs are dropped.
    ///
    /// # Errors
    /// Fails if the store cannot be read or written to.
    pub fn keep(
        &self,
        owner: &RootOwner,
        state: Digest,
        coverage: Coverage,
        content: &RootContent,
    ) -> Result<(), StoreError> {
        let directory = &self.directory;
        directory.require_writable("recording the results that a build used")?;
        let name = owner.file_name();
        let what = format!("a build of {}", owner.name);
        let lock = directory.layout.root_lock(name);
        let _guard = lock::lock_step(&lock, &what, &directory.events)?;
        let path = directory.layout.roots().join(name.to_string());
        let old = match fs_err::read(&path) {
            Ok(text) => Some(text),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(StoreError::io("reading", &path, error)),
        };
        // Replace an unreadable root, since that only affects this owner.
        let mut root: Root = old
            .as_deref()
            .and_then(|text| serde_json::from_slice(text).ok())
            .unwrap_or_else(|| Root::new(owner));
        root.add(state, coverage, content);
        let mut text = serde_json::to_vec_pretty(&root)
            .map_err(io::Error::from)
            .map_err(StoreError::at("encoding", &path))?;
        text.push(b'\n');
        if old.as_deref() != Some(&text[..]) {
            directory.replace_file(
                "recording the results that a build used",
                &path,
                &text,
                write_synced,
            )?;
        }
        match coverage {
            Coverage::Whole => self.remove_legacy_root(&owner.name),
            Coverage::Part => Ok(()),
        }
    }

    /// Removes a recipe's legacy root, written by versions that identified recipes only by name.
    fn remove_legacy_root(&self, name: &str) -> Result<(), StoreError> {
        let is_plain = !name.is_empty() && Path::new(name).file_name() == Some(name.as_ref());
        if is_plain {
            remove_if_exists(&self.directory.layout.roots().join(name))?;
        }
        Ok(())
    }
}
