//! Opens and initialises a [`Store`].

use crate::directory::{ScratchDirectory, StoreDirectory};
use crate::error::StoreError;
use crate::files::{create_dir_all, list_directory, move_into_place, write_synced};
use crate::layout::{StoreLayout, VERSION};
use crate::lock::{self, LockMode};
use crate::store::Store;
use fs_err::File;
use imgbuild_base::Events;
use std::io;
use std::path::Path;
use std::sync::Arc;

impl Store {
    /// Opens the store at `path`, creating it if needed. If this user cannot write to it, it is
    /// opened read-only: existing content is usable, and writes fail with [`StoreError::ReadOnly`].
    /// Waits and cleanups are reported to `events`.
    ///
    /// # Errors
    /// Fails if the directory is not a store, has a different store version or is inaccessible.
    pub fn open(path: &Path, events: &Events) -> Result<Self, StoreError> {
        match Self::open_writable(path, events) {
            Err(error @ (StoreError::Denied { .. } | StoreError::ReadOnly { .. })) => {
                Self::open_read_only(path, events).map_err(|_| error)
            }
            other => other,
        }
    }

    /// Opens an existing store read-only, regardless of its permissions.
    ///
    /// # Errors
    /// Fails if there is no store of this version.
    pub fn open_read_only(path: &Path, events: &Events) -> Result<Self, StoreError> {
        let layout = StoreLayout::new(path);
        check_version(&layout)?;
        let lease = match File::open(layout.gc_lock()) {
            Ok(file) => Some(file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(StoreError::io("opening", &layout.gc_lock(), error)),
        };
        if let Some(lease) = &lease {
            take_lease(lease, events)?;
        }
        Ok(Self {
            hides_imports: false,
            directory: Arc::new(StoreDirectory {
                layout,
                events: events.clone(),
                lease,
                work: None,
            }),
        })
    }

    fn open_writable(path: &Path, events: &Events) -> Result<Self, StoreError> {
        let layout = StoreLayout::new(path);
        create_dir_all(path)?;
        if !layout.version().exists() {
            refuse_other_directories(&layout)?;
        }
        let tmp_lock = lock::open_lock_file(&layout.tmp_lock())?;
        lock::acquire_blocking(&tmp_lock, LockMode::Exclusive)?;
        match check_version(&layout) {
            Err(StoreError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => {
                let new = path.join("VERSION.new");
                let written = write_synced(&new, format!("{VERSION}\n").as_bytes());
                written.map_err(StoreError::at("writing", &new))?;
                move_into_place(&new, &layout.version())?;
            }
            other => other?,
        }
        for directory in layout.directories() {
            create_dir_all(&directory)?;
        }
        let lease = lock::open_lock_file(&layout.gc_lock())?;
        take_lease(&lease, events)?;
        remove_leftovers(&layout, events)?;
        let work = ScratchDirectory::create(&layout)?;
        Ok(Self {
            hides_imports: false,
            directory: Arc::new(StoreDirectory {
                layout,
                events: events.clone(),
                lease: Some(lease),
                work: Some(work),
            }),
        })
    }
}

fn check_version(layout: &StoreLayout) -> Result<(), StoreError> {
    let path = layout.version();
    let text = fs_err::read(&path).map_err(StoreError::at("reading", &path))?;
    let text = String::from_utf8_lossy(&text);
    if text.trim_end() == VERSION {
        return Ok(());
    }
    Err(StoreError::Version {
        path,
        found: text.trim_end().chars().take(64).collect(),
        expected: VERSION,
    })
}

/// Checks that a directory without `VERSION` has no unrelated files and can become a store.
fn refuse_other_directories(layout: &StoreLayout) -> Result<(), StoreError> {
    // A new ext4 volume has lost+found.
    let ours = ["VERSION", "VERSION.new", "tmp.lock", "lost+found"];
    let mut names = list_directory(layout.root())?
        .into_iter()
        .map(|(name, _)| name);
    // Another process may have initialised the store since the caller checked.
    if names.all(|name| ours.contains(&name.as_str())) || layout.version().exists() {
        Ok(())
    } else {
        Err(StoreError::NotAStore {
            path: layout.root().to_owned(),
        })
    }
}

fn take_lease(lease: &File, events: &Events) -> Result<(), StoreError> {
    if !lock::try_acquire(lease, LockMode::Shared)? {
        events.note("waiting for another imgbuild process to finish `store gc`");
        lock::acquire_blocking(lease, LockMode::Shared)?;
    }
    Ok(())
}

/// Removes files that dead processes left under `tmp/`. `tmp.lock` must be held, which guarantees
/// that a directory without a locked file has no live owner.
fn remove_leftovers(layout: &StoreLayout, events: &Events) -> Result<(), StoreError> {
    for (name, path) in list_directory(&layout.tmp())? {
        let alive = match File::open(path.join("lock")) {
            Ok(file) => !lock::try_acquire(&file, LockMode::Exclusive)?,
            Err(_) => false,
        };
        if alive {
            continue;
        }
        events.note(format!("removing files left by the interrupted run {name}"));
        match fs_err::remove_dir_all(&path) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => events.warn(format!("cannot remove a leftover: {error}")),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_store_has_absolute_scratch_directories() {
        let dir = tempfile::tempdir().unwrap();
        let depth = std::env::current_dir().unwrap().components().count();
        let relative = Path::new(&"../".repeat(depth)).join(dir.path().strip_prefix("/").unwrap());
        let store = Store::open(&relative, &Events::none()).unwrap();
        let scratch = store.scratch().unwrap();
        assert!(scratch.path().is_absolute() && scratch.path().is_dir());
    }
}
