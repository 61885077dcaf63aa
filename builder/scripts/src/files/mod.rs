//! The tree as a file system: paths with links, and the operations of system calls.
//!
//! Paths are absolute. Errors are those the kernel would give to root. Hard links are not
//! modelled: `link` makes a second file of the same content.

mod error;
mod resolve;

pub use error::FileError;
pub use resolve::{Follow, ResolvedPath, StandardDevice};

use bytes::Bytes;
use imgbuild_base::{Body, Entry, Epoch, Kind, Meta, Tree, TreePath};

/// The tree of files, with what system calls do to it.
#[derive(Clone, Debug)]
pub struct FileSystem {
    tree: Tree,
    root: Entry,
    now: Epoch,
    /// Content that a stream is still appending to; every other access writes it first.
    pending: Option<(TreePath, Vec<u8>)>,
    /// Bytes of paths that were looked up since the last call of [`FileSystem::take_compared`].
    compared: usize,
}

impl FileSystem {
    /// The file system that `tree` describes; changes are dated `now`.
    #[must_use]
    pub fn new(tree: Tree, now: Epoch) -> Self {
        let root = Entry {
            meta: Meta::root(0o755, now),
            kind: Kind::Directory,
        };
        Self {
            tree,
            root,
            now,
            pending: None,
            compared: 0,
        }
    }

    /// How many bytes of paths were looked up since this was last asked. Each directory on the way to
    /// a file is looked up by its whole path, so deep ones cost the square of their depth.
    pub fn take_compared(&mut self) -> usize {
        std::mem::take(&mut self.compared)
    }

    /// The tree as it is now.
    pub fn tree(&mut self) -> &Tree {
        self.settle();
        &self.tree
    }

    /// The tree, to be changed directly.
    pub fn tree_mut(&mut self) -> &mut Tree {
        self.settle();
        &mut self.tree
    }

    /// The tree in the end.
    #[must_use]
    pub fn into_tree(mut self) -> Tree {
        self.settle();
        self.tree
    }

    fn settle(&mut self) {
        if let Some((path, content)) = self.pending.take() {
            self.put_content(&path, content.into());
        }
    }

    fn put_content(&mut self, path: &TreePath, content: Bytes) {
        let now = self.now;
        if let Some(entry) = self.tree.get_mut(path) {
            entry.kind = Kind::File(Body::new(content));
            entry.meta.mtime = now;
            // The kernel takes them from a program that is written to.
            entry.meta.capabilities = None;
        }
    }

    /// What the absolute `path` leads to.
    ///
    /// # Errors
    /// [`FileError`] when a component before the last is missing or no directory, when links
    /// go round, or when a name is too long. A trailing slash asks for a directory.
    pub fn locate(&mut self, path: &str, follow: Follow) -> Result<ResolvedPath, FileError> {
        self.settle();
        resolve::locate(&self.tree, path, follow, &mut self.compared)
    }

    /// The path without links, `.` and `..`; the last component need not exist.
    pub fn canonical(&mut self, path: &str) -> Result<String, FileError> {
        Ok(match self.locate(path, Follow::Yes)? {
            ResolvedPath::Root => "/".to_owned(),
            ResolvedPath::Found(path) | ResolvedPath::Missing(path) => path.absolute(),
            ResolvedPath::Device(_) => path.to_owned(),
        })
    }

    /// The entry at `path`.
    pub fn stat(&mut self, path: &str, follow: Follow) -> Result<Entry, FileError> {
        match self.locate(path, follow)? {
            ResolvedPath::Root => Ok(self.root.clone()),
            ResolvedPath::Found(path) => self.tree.get(&path).cloned().ok_or(FileError::NotFound),
            ResolvedPath::Missing(_) => Err(FileError::NotFound),
            ResolvedPath::Device(device) => Ok(device.entry(self.now)),
        }
    }

    /// Whether there is something at `path`, links followed.
    pub fn exists(&mut self, path: &str) -> bool {
        self.stat(path, Follow::Yes).is_ok()
    }

    /// Whether `path` leads to a directory.
    pub fn is_directory(&mut self, path: &str) -> bool {
        let entry = self.stat(path, Follow::Yes);
        entry.is_ok_and(|entry| matches!(entry.kind, Kind::Directory))
    }

    /// The content of the file at `path`.
    pub fn read(&mut self, path: &str) -> Result<Bytes, FileError> {
        match self.locate(path, Follow::Yes)? {
            ResolvedPath::Root => Err(FileError::IsDirectory),
            ResolvedPath::Missing(_) => Err(FileError::NotFound),
            ResolvedPath::Found(path) => self.content(&path),
            ResolvedPath::Device(device) => device.read(),
        }
    }

    /// The content of the file that is exactly at `path`.
    pub fn content(&mut self, path: &TreePath) -> Result<Bytes, FileError> {
        self.settle();
        match &self.tree.get(path).ok_or(FileError::NotFound)?.kind {
            Kind::File(body) => Ok(body.bytes().clone()),
            Kind::Directory => Err(FileError::IsDirectory),
            Kind::Symlink(_) => Err(FileError::Loop),
            Kind::CharDevice { .. } => Err(FileError::NoDevice),
        }
    }

    /// Writes a whole file; a new one gets `mode`.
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

    /// Makes the file at `path` ready to be written: creates it with `mode`, or empties it when
    /// `truncate`. `None` is a device that takes everything.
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
                let meta = Meta::root(mode, self.now);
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

    /// Writes at `at`, or at the end when `None`, into the file at `path`; a file that has been
    /// removed meanwhile takes nothing. Returns how many bytes were already there and had to be
    /// copied: a script pays for them too.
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

    /// The names in a directory, in the order of their bytes.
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

    /// Makes a directory.
    pub fn make_directory(&mut self, path: &str, mode: u16) -> Result<(), FileError> {
        let path = self.vacancy(path)?;
        self.tree.put_dir(path, Meta::root(mode, self.now));
        Ok(())
    }

    /// Makes a symbolic link to `target`.
    pub fn symlink(&mut self, target: &str, path: &str) -> Result<(), FileError> {
        if target.is_empty() {
            return Err(FileError::NotFound);
        }
        if path.ends_with('/') && self.stat(path, Follow::No).is_err() {
            return Err(FileError::NotFound);
        }
        let path = self.vacancy(path)?;
        self.tree.put_link(path, target, self.now);
        Ok(())
    }

    /// Puts an entry where there is nothing: a copy of a file, a device.
    pub fn create(&mut self, path: &str, entry: Entry) -> Result<(), FileError> {
        let path = self.vacancy(path)?;
        self.tree.put(path, entry);
        Ok(())
    }

    fn vacancy(&mut self, path: &str) -> Result<TreePath, FileError> {
        match self.locate(path, Follow::No)? {
            ResolvedPath::Missing(path) => Ok(path),
            ResolvedPath::Root | ResolvedPath::Found(_) | ResolvedPath::Device(_) => {
                Err(FileError::Exists)
            }
        }
    }

    /// Removes what is not a directory.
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

    /// Removes what is at `path` with everything below it.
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

    /// rename(2).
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

    /// Changes owner, mode or time of the entry at `path`.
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
