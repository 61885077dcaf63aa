//! Unfinished files and directories, which are removed if the run stops early.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

static PARTIAL: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// Removes all unfinished paths before the process exits. Anything that cannot be removed is
/// cleaned up by the next run.
pub fn remove_all() {
    let partial = PARTIAL.lock().unwrap_or_else(PoisonError::into_inner);
    for path in partial.iter() {
        let _ = remove(path);
    }
}

fn remove(path: &Path) -> std::io::Result<()> {
    if fs_err::symlink_metadata(path)?.is_dir() {
        fs_err::remove_dir_all(path)
    } else {
        fs_err::remove_file(path)
    }
}

/// A file or directory being written, removed when the run is interrupted or fails before
/// [`Partial::keep`].
#[derive(Debug)]
pub struct Partial {
    path: PathBuf,
}

impl Partial {
    /// Registers a path that is about to be created.
    pub fn new(path: PathBuf) -> Self {
        let mut partial = PARTIAL.lock().unwrap_or_else(PoisonError::into_inner);
        partial.push(path.clone());
        Self { path }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Moves the finished file or directory into place.
    pub fn keep(self, to: &Path) -> std::io::Result<()> {
        fs_err::rename(&self.path, to)
    }
}

impl Drop for Partial {
    fn drop(&mut self) {
        let mut partial = PARTIAL.lock().unwrap_or_else(PoisonError::into_inner);
        partial.retain(|path| *path != self.path);
        // This fails harmlessly if the path was already moved or never created.
        let _ = remove(&self.path);
    }
}
