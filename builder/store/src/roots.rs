//! What `gc` must keep: for each recipe what its last builds used.

use crate::error::StoreError;
use crate::files::{entries, remove, write_synced};
use crate::layout::StoreLayout;
use crate::lock;
use crate::result::{KindError, StepKey};
use crate::store::Store;
use imgbuild_base::{Digest, Hasher};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

/// Whose results are kept.
///
/// Two recipes of one name in two directories are two owners.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RootOwner {
    /// What people call it: the recipe's name.
    pub name: String,
    /// What tells it from all others: the recipe's absolute path, for example.
    pub identity: String,
}

impl RootOwner {
    /// The name of its file: the SHA-256 of the fields `imgbuild root` and the identity.
    fn file_name(&self) -> Digest {
        let mut hasher = Hasher::new();
        hasher.field("imgbuild root").field(&self.identity);
        hasher.finish()
    }
}

/// How much of its owner a build made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// All there is: what is kept so far is replaced.
    Whole,
    /// Some nodes or formats only: this is kept as well.
    Part,
}

/// Results of steps and objects that must stay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RootContent {
    /// Steps whose results stay.
    pub steps: BTreeSet<StepKey>,
    /// Objects that stay by themselves.
    pub objects: BTreeSet<Digest>,
}

/// A root's file, as JSON.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Root {
    owner: RootOwner,
    /// What the last build of the whole owner used.
    whole: Option<RootEntry>,
    /// What builds of parts used since then with other inputs.
    part: Option<RootEntry>,
}

/// What was used with one state of the inputs.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RootEntry {
    /// A digest of the inputs: of the lock, for example.
    state: Digest,
    /// Keys of steps as text.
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

    /// Takes in what a build used.
    fn add(&mut self, state: Digest, coverage: Coverage, content: &RootContent) {
        let is_same =
            |entry: &Option<RootEntry>| entry.as_ref().is_some_and(|it| it.state == state);
        let entry = match coverage {
            Coverage::Whole => {
                self.part = None;
                self.whole.insert(RootEntry::empty(state))
            }
            // The same inputs: the whole has grown by a part that it did not have.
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

/// A file below `roots/`.
struct RootFile {
    path: PathBuf,
    /// `None` if an earlier version wrote it, under a name of its own choosing.
    owner: Option<RootOwner>,
    name: String,
    content: RootContent,
}

impl RootFile {
    /// Reads a root of this version, or of an earlier one: then it is one step key or digest
    /// per line.
    fn read(name: String, path: PathBuf) -> Result<Self, StoreError> {
        let text = fs_err::read_to_string(&path).map_err(StoreError::at("reading", &path))?;
        // Nothing may be removed on the word of a root that cannot be read.
        let wrong = |why: String| {
            let why = io::Error::new(io::ErrorKind::InvalidData, why);
            StoreError::io("reading", &path, why)
        };
        if !text.starts_with('{') {
            let content = lines(&text).map_err(wrong)?;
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
            let steps = entry.steps.iter().map(|step| step.parse());
            let steps = steps.collect::<Result<Vec<StepKey>, KindError>>();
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

    /// How it is listed for people.
    fn label(&self) -> String {
        match &self.owner {
            Some(owner) => format!("{} ({})", owner.name, owner.identity),
            None => self.name.clone(),
        }
    }
}

fn lines(text: &str) -> Result<RootContent, String> {
    let mut content = RootContent::default();
    for line in text.lines() {
        if let Ok(step) = line.parse() {
            content.steps.insert(step);
        } else if let Ok(digest) = line.parse() {
            content.objects.insert(digest);
        } else {
            return Err(format!("{line:?} is neither a step's key nor a SHA-256"));
        }
    }
    Ok(content)
}

/// All roots of a store, but for those that are to be forgotten.
#[derive(Debug, Default)]
pub(crate) struct Roots {
    pub(crate) kept: RootContent,
    pub(crate) forgotten: Vec<PathBuf>,
}

impl Roots {
    /// Reads them. `forget` has names, or identities.
    pub(crate) fn read(
        layout: &StoreLayout,
        forget: &BTreeSet<String>,
    ) -> Result<Self, StoreError> {
        let all = read_all(layout)?;
        let mut forgotten = BTreeSet::new();
        for name in forget {
            forgotten.extend(named(&all, name)?);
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
    let files = entries(&layout.roots())?.into_iter();
    files
        .map(|(name, path)| RootFile::read(name, path))
        .collect()
}

/// The files of the root that `name` refers to.
fn named(all: &[RootFile], name: &str) -> Result<Vec<PathBuf>, StoreError> {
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
    /// Keeps what a build of `owner` used from being collected. `state` is a digest of the
    /// inputs it was made from: its lock.
    ///
    /// A build of the whole replaces what was kept for the owner before. A build of a part only
    /// adds to what is kept, as long as the inputs stay the same; what parts with other, older
    /// inputs used is not kept any more.
    ///
    /// # Errors
    /// When the store cannot be read or written to.
    pub fn keep(
        &self,
        owner: &RootOwner,
        state: Digest,
        coverage: Coverage,
        content: &RootContent,
    ) -> Result<(), StoreError> {
        let directory = &self.directory;
        directory.writable("recording the results that a build used")?;
        let name = owner.file_name();
        let what = format!("a build of {}", owner.name);
        let lock = directory.layout.root_lock(name);
        let _guard = lock::exclusive(&lock, &what, &directory.events)?;
        let path = directory.layout.roots().join(name.to_string());
        let old = match fs_err::read(&path) {
            Ok(text) => Some(text),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(StoreError::io("reading", &path, error)),
        };
        // What cannot be read any more is replaced: only this owner loses by it.
        let known = old
            .as_deref()
            .and_then(|text| serde_json::from_slice(text).ok());
        let mut root: Root = known.unwrap_or_else(|| Root::new(owner));
        root.add(state, coverage, content);
        let text = serde_json::to_vec_pretty(&root).map_err(io::Error::from);
        let mut text = text.map_err(StoreError::at("encoding", &path))?;
        text.push(b'\n');
        if old.as_deref() != Some(&text[..]) {
            directory.replace(
                "recording the results that a build used",
                &path,
                &text,
                write_synced,
            )?;
        }
        match coverage {
            Coverage::Whole => self.replace_earlier_version(&owner.name),
            Coverage::Part => Ok(()),
        }
    }

    /// Removes the root that an earlier version, which knew recipes by their names only, has
    /// kept for a recipe of this name.
    fn replace_earlier_version(&self, name: &str) -> Result<(), StoreError> {
        let is_plain = !name.is_empty() && Path::new(name).file_name() == Some(name.as_ref());
        if is_plain {
            remove(&self.directory.layout.roots().join(name))?;
        }
        Ok(())
    }
}
