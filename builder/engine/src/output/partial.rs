//! Unfinished files and directories, which are removed if the run stops early.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

static PARTIAL: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

fn lock_registry() -> MutexGuard<'static, Vec<PathBuf>> {
    PARTIAL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Removes all unfinished paths, and keeps other threads from creating more: the process must exit afterwards.
pub fn remove_all() {
    /// Another thread may still add files to a directory.
    const ATTEMPTS: usize = 10;
    let all = lock_registry();
    for path in all.iter() {
        // The last error is that it does not exist.
        let _ = (0..ATTEMPTS).try_for_each(|_| match remove_path(path) {
            Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => Ok(()),
            removed => removed,
        });
    }
    std::mem::forget(all);
}

fn remove_path(path: &Path) -> io::Result<()> {
    if fs_err::symlink_metadata(path)?.is_dir() {
        fs_err::remove_dir_all(path)
    } else {
        fs_err::remove_file(path)
    }
}

/// A file or directory that this process has created. It is removed when the run is interrupted or
/// fails before [`PartialPath::persist`].
#[derive(Debug)]
pub struct PartialPath {
    path: PathBuf,
    /// False once the path has been moved, after which another process may use the name.
    is_owned: bool,
}

impl PartialPath {
    /// Registers a path that this process has just created.
    pub fn new(path: PathBuf) -> Self {
        Self::register(path, &mut lock_registry())
    }

    /// Registers the path that `create` has created, with no interrupt in between.
    pub(super) fn create<T>(
        create: impl FnOnce() -> io::Result<(PathBuf, T)>,
    ) -> io::Result<(Self, T)> {
        let mut all = lock_registry();
        let (path, created) = create()?;
        Ok((Self::register(path, &mut all), created))
    }

    fn register(path: PathBuf, all: &mut Vec<PathBuf>) -> Self {
        all.push(path.clone());
        Self {
            path,
            is_owned: true,
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Moves the finished file or directory into place.
    pub fn persist(self, to: &Path) -> io::Result<()> {
        fs_err::rename(&self.path, to)?;
        self.forget();
        Ok(())
    }

    /// Gives up the path without removing it.
    pub(super) fn forget(mut self) {
        self.is_owned = false;
    }
}

impl Drop for PartialPath {
    fn drop(&mut self) {
        let mut all = lock_registry();
        if let Some(at) = all.iter().position(|path| *path == self.path) {
            all.swap_remove(at);
        }
        if self.is_owned {
            // The next run cleans up if this fails.
            let _ = remove_path(&self.path);
        }
    }
}
