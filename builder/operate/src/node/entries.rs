//! The contents of a node layer, as built or as an agent reports them. See `agent.d/entries`.

use imgbuild_base::{Kind, Tree};
use imgbuild_cluster::credentials::CredentialRecord;
use imgbuild_cluster::live::LiveRules;
use imgbuild_cluster::trust;
use std::collections::{BTreeMap, BTreeSet};

/// The file type bits of `st_mode`, and their value for a directory (inode(7)).
const S_IFMT: u16 = 0o170_000;
const S_IFDIR: u16 = 0o040_000;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LayerEntries {
    pub(crate) paths: BTreeMap<String, LayerEntry>,
    /// `None` if the layer is too old to have them, or the agent to report them. Such an agent also
    /// omits directories and permissions.
    pub(crate) rules: Option<LiveRules>,
    /// Bytes of memory that the node has left for changed files.
    pub(crate) free: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LayerEntry {
    pub(crate) content: EntryContent,
    /// The mode, UID and GID. `None` for links, and if they are unknown.
    pub(crate) permissions: Option<(u16, u32, u32)>,
}

impl LayerEntry {
    pub(crate) const fn is_file(&self) -> bool {
        matches!(self.content, EntryContent::File(_))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EntryContent {
    Directory,
    /// With its SHA-256.
    File(String),
    Link(String),
    /// Usually a whiteout, which hides a path of the lower layers.
    Device,
}

impl LayerEntries {
    pub fn from_tree(layer: &Tree) -> Self {
        let paths = layer.iter().map(|(path, entry)| {
            let permissions = Some((entry.meta.mode, entry.meta.uid, entry.meta.gid));
            let (content, permissions) = match &entry.kind {
                Kind::Directory => (EntryContent::Directory, permissions),
                Kind::File(body) => (EntryContent::File(body.digest().to_string()), permissions),
                Kind::Symlink(target) => (EntryContent::Link(target.clone()), None),
                Kind::CharDevice { .. } => (EntryContent::Device, permissions),
            };
            (
                path.to_string(),
                LayerEntry {
                    content,
                    permissions,
                },
            )
        });
        Self {
            paths: paths.collect(),
            rules: LiveRules::of_layer(layer),
            free: u64::MAX,
        }
    }

    /// Parses the output of `entries`, or returns `None` if it is malformed or incomplete.
    pub fn parse(text: &str) -> Option<Self> {
        let mut layer = Self::default();
        let mut records = text.split_terminator('\0');
        loop {
            match records.next()?.split_once(' ')? {
                ("entry", rest) => {
                    let mut fields = rest.splitn(4, ' ');
                    let mode = u16::from_str_radix(fields.next()?, 16).ok()?;
                    let (uid, gid) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
                    let entry = LayerEntry {
                        // Files and links have a second record.
                        content: match mode & S_IFMT {
                            S_IFDIR => EntryContent::Directory,
                            _ => EntryContent::Device,
                        },
                        permissions: Some((mode & !S_IFMT, uid, gid)),
                    };
                    layer
                        .paths
                        .insert(fields.next()?.strip_prefix("./")?.to_owned(), entry);
                }
                ("link", path) => {
                    *layer.paths.get_mut(path.strip_prefix("./")?)? = LayerEntry {
                        content: EntryContent::Link(records.next()?.to_owned()),
                        permissions: None,
                    };
                }
                ("rules", json) => layer.rules = LiveRules::parse(json.as_bytes()),
                ("free", bytes) => {
                    layer.free = bytes.parse().ok()?;
                    return Some(layer);
                }
                (digest, path) => {
                    let entry = layer.paths.get_mut(path.strip_prefix(" ./")?)?;
                    entry.content = EntryContent::File(digest.to_owned());
                }
            }
        }
    }

    /// Converts the answer of an older agent to `sums`.
    pub(super) fn from_checksums(sums: BTreeMap<String, String>) -> Self {
        let paths = sums.into_iter().map(|(path, sum)| {
            let content = match sum.strip_prefix("-> ") {
                Some(target) => EntryContent::Link(target.to_owned()),
                None => EntryContent::File(sum),
            };
            (
                path,
                LayerEntry {
                    content,
                    permissions: None,
                },
            )
        });
        Self {
            paths: paths.collect(),
            ..Self::default()
        }
    }

    /// Adds a higher layer.
    pub(super) fn add_upper_layer(&mut self, upper: Self) {
        // A certificates-only layer lists all trusted CAs, replacing those of the layer below.
        self.paths.retain(|path, _| !path.starts_with(trust::DIR));
        self.paths.extend(upper.paths);
        self.rules = upper.rules.or(self.rules.take());
        self.free = upper.free;
    }

    pub(crate) fn trusted_cas(&self) -> BTreeSet<&str> {
        trust::trusted_keys(self.paths.keys().map(String::as_str))
    }

    /// Returns `None` for a layer that is too old to have the record.
    pub(crate) fn credentials(&self) -> Option<&CredentialRecord> {
        self.rules.as_ref()?.access.as_ref()
    }

    pub(crate) fn contains(&self, path: &str) -> bool {
        self.paths.contains_key(path)
    }

    /// Returns the paths that `new` adds, removes or changes, in order. Unknown permissions count
    /// as unchanged.
    pub fn changed_in<'a>(&'a self, new: &'a Self) -> Vec<&'a str> {
        let has_directories = self
            .paths
            .values()
            .any(|old| old.content == EntryContent::Directory);
        let changed = new
            .paths
            .iter()
            .filter(|(path, new)| match self.paths.get(*path) {
                Some(old) if old.permissions.is_none() => old.content != new.content,
                Some(old) => old != *new,
                None => has_directories || new.content != EntryContent::Directory,
            });
        let removed = self.paths.iter().filter(|(path, _)| !new.contains(path));
        let mut paths: Vec<&str> = changed
            .chain(removed)
            .map(|(path, _)| path.as_str())
            .collect();
        paths.sort_unstable();
        paths
    }
}
