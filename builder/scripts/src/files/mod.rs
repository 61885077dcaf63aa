//! A file system view of the tree, with symlink resolution and syscall-like operations.
//!
//! Paths are absolute, and errors match those that the kernel returns to root. Hard links are not
//! modelled, so `link` creates a copy.

mod credentials;
mod error;
mod resolve;

pub use credentials::Credentials;
pub(crate) use credentials::change_owner;
pub use error::FileError;
pub use resolve::{Follow, ResolvedPath, StandardDevice};

use bytes::Bytes;
use imgbuild_base::{Body, Entry, Epoch, Kind, Meta, Tree, TreePath};

const SETGID: u16 = 0o2000;

/// A file tree with syscall-like operations.
#[derive(Clone, Debug)]
pub struct FileSystem {
    /// The user that the running command acts as, and the owner of new entries.
    pub user: Credentials,
    tree: Tree,
    root: Entry,
    now: Epoch,
    /// Buffered content that a stream is still appending to. Any other access flushes it first.
    pending: Option<(TreePath, Vec<u8>)>,
    /// Path bytes looked up since the last call to [`FileSystem::take_compared`].
    compared: usize,
}

impl FileSystem {
    /// Creates a file system backed by `tree`. Changes are timestamped `now`.
    pub fn new(tree: Tree, now: Epoch) -> Self {
        let root = Entry {
            meta: Meta::root(0o755, now),
            kind: Kind::Directory,
        };
        Self {
            user: Credentials::default(),
            tree,
            root,
            now,
            pending: None,
            compared: 0,
        }
    }

    /// Returns and resets the number of path bytes looked up. Each ancestor directory is looked up
    /// by its full path, so the cost is quadratic in the depth.
    pub fn take_compared(&mut self) -> usize {
        std::mem::take(&mut self.compared)
    }

    /// Flushes pending writes and returns the tree.
    pub fn tree(&mut self) -> &Tree {
        self.flush_pending();
        &self.tree
    }

    /// Flushes pending writes and returns the tree for direct modification.
    pub fn tree_mut(&mut self) -> &mut Tree {
        self.flush_pending();
        &mut self.tree
    }

    /// Flushes pending writes and converts into the underlying tree.
    pub fn into_tree(mut self) -> Tree {
        self.flush_pending();
        self.tree
    }

    fn flush_pending(&mut self) {
        if let Some((path, content)) = self.pending.take() {
            self.put_content(&path, content.into());
        }
    }

    fn put_content(&mut self, path: &TreePath, content: Bytes) {
        let now = self.now;
        if let Some(entry) = self.tree.get_mut(path) {
            entry.kind = Kind::File(Body::new(content));
            entry.meta.mtime = now;
            // The kernel clears a file's capabilities on write.
            entry.meta.capabilities = None;
        }
    }

    /// Resolves the absolute `path`.
    ///
    /// # Errors
    /// Returns [`FileError`] if an intermediate component is missing or not a directory, if
    /// symlinks loop, or if a name is too long. A trailing slash requires a directory.
    pub fn locate(&mut self, path: &str, follow: Follow) -> Result<ResolvedPath, FileError> {
        self.flush_pending();
        resolve::resolve_path(&self.tree, path, follow, &mut self.compared)
    }

    /// Resolves symlinks, `.` and `..` in `path`. The last component need not exist.
    pub fn canonical(&mut self, path: &str) -> Result<String, FileError> {
        Ok(match self.locate(path, Follow::Yes)? {
            ResolvedPath::Root => "/".to_owned(),
            ResolvedPath::Found(path) | ResolvedPath::Missing(path) => path.absolute(),
            ResolvedPath::Device(_) => path.to_owned(),
        })
    }

    /// Returns the entry at `path`.
    pub fn stat(&mut self, path: &str, follow: Follow) -> Result<Entry, FileError> {
        match self.locate(path, follow)? {
            ResolvedPath::Root => Ok(self.root.clone()),
            ResolvedPath::Found(path) => self.tree.get(&path).cloned().ok_or(FileError::NotFound),
            ResolvedPath::Missing(_) => Err(FileError::NotFound),
            ResolvedPath::Device(device) => Ok(device.entry(self.now)),
        }
    }

    /// Whether `path` exists, following symlinks.
    pub fn exists(&mut self, path: &str) -> bool {
        self.stat(path, Follow::Yes).is_ok()
    }

    /// Whether `path` resolves to a directory.
    pub fn is_directory(&mut self, path: &str) -> bool {
        let entry = self.stat(path, Follow::Yes);
        entry.is_ok_and(|entry| matches!(entry.kind, Kind::Directory))
    }

    /// Reads the file at `path`.
    pub fn read(&mut self, path: &str) -> Result<Bytes, FileError> {
        match self.locate(path, Follow::Yes)? {
            ResolvedPath::Root => Err(FileError::IsDirectory),
            ResolvedPath::Missing(_) => Err(FileError::NotFound),
            ResolvedPath::Found(path) => self.content(&path),
            ResolvedPath::Device(device) => device.read(),
        }
    }

    /// Reads the file at `path` without resolving symlinks.
    pub fn content(&mut self, path: &TreePath) -> Result<Bytes, FileError> {
        self.flush_pending();
        match &self.tree.get(path).ok_or(FileError::NotFound)?.kind {
            Kind::File(body) => Ok(body.bytes().clone()),
            Kind::Directory => Err(FileError::IsDirectory),
            Kind::Symlink(_) => Err(FileError::Loop),
            Kind::CharDevice { .. } => Err(FileError::NoDevice),
        }
    }

    /// Replaces a file's contents. `mode` applies only to a new file.
    pub fn write(
        &mut self,
        path: &str,
        content: impl Into<Bytes>,
        mode: u16,
    ) -> Result<(), FileError> {
        if let Some(path) = self.open_for_writing(path, mode, true)? {
            self.put_content(&path, content.into());
        }
        Ok(())
    }

    /// Opens the file at `path` for writing, creating it with `mode` if needed and emptying it if
    /// `truncate` is set. Returns `None` for a device that discards writes.
    pub fn open_for_writing(
        &mut self,
        path: &str,
        mode: u16,
        truncate: bool,
    ) -> Result<Option<TreePath>, FileError> {
        match self.locate(path, Follow::Yes)? {
            ResolvedPath::Root => Err(FileError::IsDirectory),
            ResolvedPath::Missing(_) if path.ends_with('/') => Err(FileError::IsDirectory),
            ResolvedPath::Device(device) => device.write().map(|()| None),
            ResolvedPath::Missing(path) => {
                let meta = self.new_meta(&path, mode);
                self.tree.put_file(path.clone(), meta, Bytes::new());
                Ok(Some(path))
            }
            ResolvedPath::Found(path) => {
                match self.tree.get(&path).map(|entry| &entry.kind) {
                    Some(Kind::File(_)) if truncate => self.put_content(&path, Bytes::new()),
                    Some(Kind::File(_)) => {}
                    Some(Kind::Directory) => return Err(FileError::IsDirectory),
                    _ => return Err(FileError::NoDevice),
                }
                Ok(Some(path))
            }
        }
    }

    /// Writes to the file at offset `at`, or appends if `at` is `None`. Writes to a file that has
    /// since been removed are discarded. Returns the number of existing bytes that had to be
    /// copied, which also count against the script's budget.
    pub fn write_at(&mut self, path: &TreePath, at: Option<usize>, bytes: &[u8]) -> usize {
        let (mut content, copied) = match self.pending.take() {
            Some((pending, content)) if pending == *path => (content, 0),
            other => {
                self.pending = other;
                match self.content(path) {
                    Ok(content) => (content.to_vec(), content.len()),
                    Err(_) => return 0,
                }
            }
        };
        let at = at.unwrap_or(content.len());
        let end = at + bytes.len();
        if content.len() < end {
            content.resize(end, 0);
        }
        content[at..end].copy_from_slice(bytes);
        self.pending = Some((path.clone(), content));
        copied
    }

    /// Returns the names in a directory, sorted bytewise.
    pub fn list(&mut self, path: &str) -> Result<Vec<String>, FileError> {
        let dir = match self.locate(path, Follow::Yes)? {
            ResolvedPath::Root => None,
            ResolvedPath::Found(path) => Some(path),
            ResolvedPath::Missing(_) => return Err(FileError::NotFound),
            ResolvedPath::Device(_) => return Err(FileError::NotDirectory),
        };
        let kind = |dir| self.tree.get(dir).map(|entry| &entry.kind);
        if !matches!(
            dir.as_ref().map_or(Some(&Kind::Directory), kind),
            Some(Kind::Directory)
        ) {
            return Err(FileError::NotDirectory);
        }
        let children = self.tree.children(dir.as_ref());
        Ok(children.map(|(path, _)| path.name().to_owned()).collect())
    }

    /// Creates a directory.
    pub fn make_directory(&mut self, path: &str, mode: u16) -> Result<(), FileError> {
        let path = self.locate_vacant_path(path)?;
        let inherited = self.inherited_group(&path).map_or(0, |_| SETGID);
        let meta = self.new_meta(&path, mode | inherited);
        self.tree.put_dir(path, meta);
        Ok(())
    }

    /// Creates an entry that belongs to the current user. `path` must not exist.
    pub fn create_own(&mut self, path: &str, mode: u16, kind: Kind) -> Result<(), FileError> {
        let path = self.locate_vacant_path(path)?;
        let meta = self.new_meta(&path, mode);
        self.tree.put(path, Entry { meta, kind });
        Ok(())
    }

    fn new_meta(&self, path: &TreePath, mode: u16) -> Meta {
        let gid = self.inherited_group(path).unwrap_or(self.user.gid);
        Meta::root(mode, self.now).owned_by(self.user.uid, gid)
    }

    /// Returns the group of the parent directory, if that has the setgid bit.
    fn inherited_group(&self, path: &TreePath) -> Option<u32> {
        let parent = self.tree.get(&path.parent()?)?.meta;
        (parent.mode & SETGID != 0).then_some(parent.gid)
    }

    /// Creates a symlink to `target`.
    pub fn symlink(&mut self, target: &str, path: &str) -> Result<(), FileError> {
        if target.is_empty() {
            return Err(FileError::NotFound);
        }
        if path.ends_with('/') && self.stat(path, Follow::No).is_err() {
            return Err(FileError::NotFound);
        }
        self.create_own(path, 0o777, Kind::Symlink(target.to_owned()))
    }

    /// Creates an arbitrary entry, such as a copied file or a device. `path` must not exist.
    pub fn create(&mut self, path: &str, entry: Entry) -> Result<(), FileError> {
        let path = self.locate_vacant_path(path)?;
        self.tree.put(path, entry);
        Ok(())
    }

    fn locate_vacant_path(&mut self, path: &str) -> Result<TreePath, FileError> {
        match self.locate(path, Follow::No)? {
            ResolvedPath::Missing(path) => Ok(path),
            ResolvedPath::Root | ResolvedPath::Found(_) | ResolvedPath::Device(_) => {
                Err(FileError::Exists)
            }
        }
    }

    /// Removes a non-directory entry.
    pub fn unlink(&mut self, path: &str) -> Result<(), FileError> {
        let path = match self.locate(path, Follow::No)? {
            ResolvedPath::Root => return Err(FileError::IsDirectory),
            ResolvedPath::Found(path) => path,
            ResolvedPath::Missing(_) => return Err(FileError::NotFound),
            ResolvedPath::Device(_) => return Err(FileError::Busy),
        };
        if matches!(
            self.tree.get(&path).map(|entry| &entry.kind),
            Some(Kind::Directory)
        ) {
            return Err(FileError::IsDirectory);
        }
        self.tree.remove(&path);
        Ok(())
    }

    /// Removes an empty directory.
    pub fn remove_directory(&mut self, path: &str) -> Result<(), FileError> {
        let path = match self.locate(path, Follow::No)? {
            ResolvedPath::Root => return Err(FileError::Busy),
            ResolvedPath::Found(path) => path,
            ResolvedPath::Missing(_) => return Err(FileError::NotFound),
            ResolvedPath::Device(_) => return Err(FileError::NotDirectory),
        };
        if !matches!(
            self.tree.get(&path).map(|entry| &entry.kind),
            Some(Kind::Directory)
        ) {
            return Err(FileError::NotDirectory);
        }
        if self.tree.below(&path).next().is_some() {
            return Err(FileError::NotEmpty);
        }
        self.tree.remove(&path);
        Ok(())
    }

    /// Removes `path` recursively.
    pub fn remove_all(&mut self, path: &str) -> Result<(), FileError> {
        match self.locate(path, Follow::No)? {
            ResolvedPath::Root | ResolvedPath::Device(_) => Err(FileError::Busy),
            ResolvedPath::Missing(_) => Err(FileError::NotFound),
            ResolvedPath::Found(path) => {
                for below in self.paths_below(&path) {
                    self.tree.remove(&below);
                }
                self.tree.remove(&path);
                Ok(())
            }
        }
    }

    fn paths_below(&self, dir: &TreePath) -> Vec<TreePath> {
        self.tree.below(dir).map(|(path, _)| path.clone()).collect()
    }

    /// Renames an entry, with the semantics of rename(2).
    pub fn rename(&mut self, from: &str, to: &str) -> Result<(), FileError> {
        let from = match self.locate(from, Follow::No)? {
            ResolvedPath::Found(path) => path,
            ResolvedPath::Missing(_) => return Err(FileError::NotFound),
            ResolvedPath::Root | ResolvedPath::Device(_) => return Err(FileError::Busy),
        };
        let moved = self.tree.get(&from).ok_or(FileError::NotFound)?;
        let is_directory = matches!(moved.kind, Kind::Directory);
        let to = match self.locate(to, Follow::No)? {
            ResolvedPath::Root | ResolvedPath::Device(_) => return Err(FileError::Busy),
            ResolvedPath::Missing(_) if !is_directory && to.ends_with('/') => {
                return Err(FileError::NotDirectory);
            }
            ResolvedPath::Missing(path) => path,
            ResolvedPath::Found(path) if path == from => return Ok(()),
            ResolvedPath::Found(path) => {
                let old = self.tree.get(&path).map(|entry| &entry.kind);
                match (is_directory, matches!(old, Some(Kind::Directory))) {
                    (true, false) => return Err(FileError::NotDirectory),
                    (false, true) => return Err(FileError::IsDirectory),
                    (true, true) if self.tree.below(&path).next().is_some() => {
                        return Err(FileError::NotEmpty);
                    }
                    _ => path,
                }
            }
        };
        if is_directory && to.is_within(from.as_str()) {
            return Err(FileError::Invalid);
        }
        for path in self.paths_below(&from) {
            let below = &path.as_str()[from.as_str().len() + 1..];
            if let (Ok(to), Some(entry)) = (to.join(below), self.tree.remove(&path)) {
                self.tree.put(to, entry);
            }
        }
        if let Some(entry) = self.tree.remove(&from) {
            self.tree.put(to, entry);
        }
        Ok(())
    }

    /// Changes the owner, mode or mtime of the entry at `path`.
    pub fn change(
        &mut self,
        path: &str,
        follow: Follow,
        change: impl FnOnce(&mut Meta),
    ) -> Result<(), FileError> {
        match self.locate(path, follow)? {
            ResolvedPath::Root => change(&mut self.root.meta),
            ResolvedPath::Found(path) => {
                change(&mut self.tree.get_mut(&path).ok_or(FileError::NotFound)?.meta);
            }
            ResolvedPath::Missing(_) => return Err(FileError::NotFound),
            ResolvedPath::Device(_) => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
