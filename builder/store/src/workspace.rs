//! Directories in which a step keeps intermediate files for its next run.

use crate::error::StoreError;
use crate::files::{create_dir_all, list_directory};
use crate::lock::StepLock;
use crate::result::StepKey;
use crate::store::Store;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Marks the workspaces as a cache, for backup programs and other tools that scan directories (Cache
/// Directory Tagging Specification).
const TAG: (&str, &str) = (
    "CACHEDIR.TAG",
    "Signature: 8a477f597d28d172789f06886806bc55\n",
);

/// A directory that outlives the process, locked for as long as this value lives. The store does
/// not verify its files, and may remove it between runs.
#[derive(Debug)]
pub struct Workspace {
    path: PathBuf,
    _lock: StepLock,
    _store: Store,
}

impl Workspace {
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Store {
    /// Opens or creates the workspace for `key`, waiting until no other process uses it.
    ///
    /// # Errors
    /// Fails if the store cannot be written to.
    pub fn workspace(&self, key: &StepKey, what: &str) -> Result<Workspace, StoreError> {
        let lock = self.lock(key, what)?;
        let path = self.directory.layout.workspace(key);
        create_dir_all(&path)?;
        let tag = path.with_file_name(TAG.0);
        if !tag.exists() {
            fs_err::write(&tag, TAG.1).map_err(StoreError::at("writing", &tag))?;
        }
        self.directory.touch(&path);
        Ok(Workspace {
            path,
            _lock: lock,
            _store: self.clone(),
        })
    }

    /// Lists the workspaces with their time of last use and size, least recently used first.
    pub(crate) fn list_workspaces(&self) -> Result<Vec<(SystemTime, PathBuf, u64)>, StoreError> {
        let mut all = Vec::new();
        for (name, path) in list_directory(&self.directory.layout.workspaces())? {
            if name == TAG.0 {
                continue;
            }
            let used = fs_err::symlink_metadata(&path).and_then(|found| found.modified());
            let used = used.map_err(StoreError::at("reading", &path))?;
            let len = total_size(&path);
            all.push((used, path, len));
        }
        all.sort();
        Ok(all)
    }
}

/// Returns the total size of the files below `path`, ignoring any that vanish during the scan.
fn total_size(path: &Path) -> u64 {
    match fs_err::symlink_metadata(path) {
        Ok(found) if found.is_dir() => {
            let entries = fs_err::read_dir(path).into_iter().flatten().flatten();
            entries.map(|entry| total_size(&entry.path())).sum()
        }
        Ok(found) => found.len(),
        Err(_) => 0,
    }
}

pub(crate) fn remove_recursively(path: &Path) -> Result<(), StoreError> {
    match fs_err::remove_dir_all(path) {
        Err(error) if error.kind() == io::ErrorKind::NotADirectory => {
            crate::files::remove_if_exists(path)
        }
        removed => removed.map_err(StoreError::at("removing", path)),
    }
}
