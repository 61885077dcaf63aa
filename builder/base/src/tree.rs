//! An in-memory file tree: the content of a layer, an initramfs or an archive.
//!
//! A [`Tree`] maps [`TreePath`]s to [`Entry`]s in path order. File bodies are shared
//! ([`bytes::Bytes`]), so cloning a tree copies no content, and a body may be a slice of a
//! memory-mapped store object.

use crate::{Digest, Epoch, FileCapabilities, Hasher, TreePath};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;

/// Ownership, permissions and timestamp of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Meta {
    /// Permission bits, including setuid, setgid and sticky. At most 0o7777.
    pub mode: u16,
    pub uid: u32,
    pub gid: u32,
    /// Modification time.
    pub mtime: Epoch,
    /// Only regular files can have capabilities.
    pub capabilities: Option<FileCapabilities>,
}

impl Meta {
    pub const fn root(mode: u16, mtime: Epoch) -> Self {
        Self {
            mode,
            uid: 0,
            gid: 0,
            mtime,
            capabilities: None,
        }
    }

    /// Returns a copy with a different owner and group.
    pub const fn owned_by(self, uid: u32, gid: u32) -> Self {
        Self { uid, gid, ..self }
    }
}

/// The content of a regular file and its digest.
#[derive(Clone, PartialEq, Eq)]
pub struct Body {
    bytes: Bytes,
    digest: Digest,
}

impl Body {
    /// Creates a body, hashing `bytes`.
    pub fn new(bytes: impl Into<Bytes>) -> Self {
        let bytes = bytes.into();
        let digest = Digest::of(&bytes);
        Self { bytes, digest }
    }

    /// Creates a body from bytes whose digest is already known.
    pub const fn known(bytes: Bytes, digest: Digest) -> Self {
        Self { bytes, digest }
    }

    pub const fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    pub const fn digest(&self) -> Digest {
        self.digest
    }
}

impl fmt::Debug for Body {
    /// Omits the content, which may be a key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Body({} bytes)", self.bytes.len())
    }
}

/// The type and content of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A directory. Its children are separate entries in the tree.
    Directory,
    File(Body),
    /// A symbolic link and its target as written.
    Symlink(String),
    CharDevice {
        major: u32,
        minor: u32,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub meta: Meta,
    pub kind: Kind,
}

/// Two conflicting entries at the same path.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("/{path} is {first} and also {second}")]
pub struct Collision {
    pub path: TreePath,
    pub first: &'static str,
    pub second: &'static str,
}

impl Kind {
    /// Returns a description for messages, such as "a directory".
    pub const fn describe(&self) -> &'static str {
        match self {
            Self::Directory => "a directory",
            Self::File(_) => "a file",
            Self::Symlink(_) => "a symbolic link",
            Self::CharDevice { .. } => "a character device",
        }
    }
}

/// A tree of files below a root directory (mode 0755, owner root).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tree {
    entries: BTreeMap<TreePath, Entry>,
}

impl Tree {
    /// Creates an empty tree.
    pub fn new() -> Self {
        Self::default()
    }

    pub fn get(&self, path: &TreePath) -> Option<&Entry> {
        self.entries.get(path)
    }

    pub fn get_mut(&mut self, path: &TreePath) -> Option<&mut Entry> {
        self.entries.get_mut(path)
    }

    /// Looks up a path given as a string. An invalid path yields `None`.
    pub fn at(&self, path: &str) -> Option<&Entry> {
        TreePath::new(path).ok().and_then(|path| self.get(&path))
    }

    /// The content of the regular file at `path`.
    pub fn file(&self, path: &str) -> Option<&Bytes> {
        match &self.at(path)?.kind {
            Kind::File(body) => Some(body.bytes()),
            _ => None,
        }
    }

    /// Inserts an entry, replacing any existing one. Missing parent directories are created with
    /// mode 0755, owner root and the entry's timestamp.
    pub fn put(&mut self, path: TreePath, entry: Entry) {
        for dir in path.ancestors() {
            self.entries.entry(dir).or_insert(Entry {
                meta: Meta::root(0o755, entry.meta.mtime),
                kind: Kind::Directory,
            });
        }
        self.entries.insert(path, entry);
    }

    /// Inserts an entry whose parent already exists, as in a top-down traversal. This skips the
    /// ancestor lookups, whose total cost is cubic in the depth, which a crafted image controls.
    pub fn put_in_place(&mut self, path: TreePath, entry: Entry) {
        self.entries.insert(path, entry);
    }

    /// Inserts a regular file.
    pub fn put_file(&mut self, path: TreePath, meta: Meta, bytes: impl Into<Bytes>) {
        let kind = Kind::File(Body::new(bytes));
        self.put(path, Entry { meta, kind });
    }

    pub fn put_dir(&mut self, path: TreePath, meta: Meta) {
        self.put(
            path,
            Entry {
                meta,
                kind: Kind::Directory,
            },
        );
    }

    /// Inserts a symbolic link (mode 0777, owner root).
    pub fn put_link(&mut self, path: TreePath, target: impl Into<String>, mtime: Epoch) {
        let kind = Kind::Symlink(target.into());
        let meta = Meta::root(0o777, mtime);
        self.put(path, Entry { meta, kind });
    }

    /// Removes and returns one entry, leaving its descendants in place.
    pub fn remove(&mut self, path: &TreePath) -> Option<Entry> {
        self.entries.remove(path)
    }

    /// Keeps only the entries for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&TreePath, &Entry) -> bool) {
        self.entries.retain(|path, entry| keep(path, entry));
    }

    /// Merges `other` into this tree. Directories and files with identical content may appear in
    /// both, in which case the metadata from `other` wins.
    ///
    /// # Errors
    /// Returns [`Collision`] if both trees have a path with a different type or content.
    pub fn merge(&mut self, other: Self) -> Result<(), Collision> {
        for (path, entry) in other.entries {
            match self.entries.get(&path) {
                Some(old) if old.kind != entry.kind => {
                    return Err(Collision {
                        path,
                        first: old.kind.describe(),
                        second: entry.kind.describe(),
                    });
                }
                _ => {
                    self.entries.insert(path, entry);
                }
            }
        }
        Ok(())
    }

    /// Iterates over all entries in path order, with each directory before its contents.
    pub fn iter(&self) -> impl Iterator<Item = (&TreePath, &Entry)> {
        self.entries.iter()
    }

    /// Iterates mutably over all entries in path order.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&TreePath, &mut Entry)> {
        self.entries.iter_mut()
    }

    /// Iterates over the direct children of `dir`, or of the root if `None`, in path order.
    pub fn children<'a>(
        &'a self,
        dir: Option<&'a TreePath>,
    ) -> impl Iterator<Item = (&'a TreePath, &'a Entry)> {
        let first = match dir {
            Some(dir) => self.below(dir).next(),
            None => self.entries.iter().next(),
        };
        // Skip each child's descendants to reach the next sibling.
        let next = |(path, _): &(&TreePath, _)| {
            let behind = (Bound::Included(path.end_of_subtree()), Bound::Unbounded);
            self.entries.range(behind).next()
        };
        std::iter::successors(first, next)
            .take_while(move |(path, _)| dir.is_none_or(|dir| path.is_within(dir.as_str())))
            .filter(move |(path, _)| path.parent().as_ref() == dir)
    }

    /// Iterates over all descendants of `dir` in path order, excluding `dir` itself.
    pub fn below<'a>(
        &'a self,
        dir: &'a TreePath,
    ) -> impl Iterator<Item = (&'a TreePath, &'a Entry)> {
        self.entries
            .range((Bound::Excluded(dir), Bound::Unbounded))
            .take_while(|(path, _)| path.is_within(dir.as_str()))
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Hashes the whole tree. Each entry, in path order, contributes these fields in the encoding
    /// of [`Hasher::field`]: path, mode, uid, gid, mtime (decimal), a letter for its kind (`d`,
    /// `f`, `l`, `c`) and its payload (body digest, link target, `major:minor` or empty). A file
    /// with capabilities adds the field `capabilities` and the encoded attribute.
    pub fn digest(&self) -> Digest {
        let mut hasher = Hasher::new();
        for (path, entry) in &self.entries {
            let Meta {
                mode,
                uid,
                gid,
                mtime,
                capabilities,
            } = entry.meta;
            let (letter, payload) = match &entry.kind {
                Kind::Directory => ("d", String::new()),
                Kind::File(body) => ("f", body.digest().to_string()),
                Kind::Symlink(target) => ("l", target.clone()),
                Kind::CharDevice { major, minor } => ("c", format!("{major}:{minor}")),
            };
            hasher
                .field(path.as_str())
                .field(mode.to_string())
                .field(uid.to_string())
                .field(gid.to_string())
                .field(mtime.to_string())
                .field(letter)
                .field(payload);
            if let Some(capabilities) = capabilities {
                hasher.field("capabilities").field(capabilities.encode());
            }
        }
        hasher.finish()
    }
}

impl IntoIterator for Tree {
    type Item = (TreePath, Entry);
    type IntoIter = std::collections::btree_map::IntoIter<TreePath, Entry>;

    fn into_iter(self) -> Self::IntoIter {
        self.entries.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> TreePath {
        TreePath::new(text).unwrap()
    }

    #[test]
    fn creates_missing_parent_directories() {
        let mut tree = Tree::new();
        tree.put_file(path("etc/a/b"), Meta::root(0o644, Epoch::ZERO), "x");
        assert_eq!(tree.at("etc/a").unwrap().kind, Kind::Directory);
        assert_eq!(tree.file("etc/a/b").unwrap().as_ref(), b"x");
        assert_eq!(tree.children(Some(&path("etc"))).count(), 1);
        assert_eq!(tree.below(&path("etc")).count(), 2);
        assert_eq!(tree.below(&path("etc/a/b")).count(), 0);
    }

    #[test]
    fn collision_error_includes_the_path() {
        let (mut one, mut two) = (Tree::new(), Tree::new());
        one.put_file(path("a"), Meta::root(0o644, Epoch::ZERO), "x");
        two.put_link(path("a"), "b", Epoch::ZERO);
        let error = one.merge(two).unwrap_err();
        assert_eq!(error.to_string(), "/a is a file and also a symbolic link");
    }

    #[test]
    fn every_field_affects_the_digest() {
        let mut base = Tree::new();
        base.put_file(path("a"), Meta::root(0o644, Epoch::ZERO), "x");
        let changed = |change: fn(&mut Entry)| {
            let mut tree = base.clone();
            change(tree.get_mut(&path("a")).unwrap());
            tree.digest()
        };
        let changes: [fn(&mut Entry); 6] = [
            |e| e.meta.mode = 0o600,
            |e| e.meta.uid = 1,
            |e| e.meta.gid = 1,
            |e| e.meta.mtime = Epoch::from_u32(1),
            |e| e.kind = Kind::File(Body::new("y")),
            |e| {
                e.meta.capabilities = Some(FileCapabilities {
                    permitted: 1,
                    inheritable: 0,
                    effective: false,
                });
            },
        ];
        for change in changes {
            assert_ne!(changed(change), base.digest());
        }
        assert_eq!(changed(|_| {}), base.digest());
    }

    #[test]
    fn debug_output_omits_content() {
        assert_eq!(format!("{:?}", Body::new("secret")), "Body(6 bytes)");
    }
}
