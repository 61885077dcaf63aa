//! Low-level operations on an open store directory: looking up, reading and adding objects, and
//! allocating temporary files.

use crate::error::StoreError;
use crate::files::{create_dir_all, move_into_place, remove_if_exists};
use crate::layout::StoreLayout;
use crate::lock;
use crate::object::{self, Damage, ExpectedObject, VerifiedObject};
use fs_err::File;
use imgbuild_base::{Digest, Events};
use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_NOW, UTIME_OMIT};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// An open store directory, with the lock that protects it from garbage collection.
#[derive(Debug)]
pub(crate) struct StoreDirectory {
    pub(crate) layout: StoreLayout,
    pub(crate) events: Events,
    /// A shared lock that blocks gc. `None` for a read-only store that has no gc lock file.
    pub(crate) lease: Option<File>,
    /// This process's scratch directory, or `None` if the store is read-only.
    pub(crate) work: Option<ScratchDirectory>,
}

/// This process's directory under `tmp/`.
#[derive(Debug)]
pub(crate) struct ScratchDirectory {
    directory: PathBuf,
    _lock: File,
    next: AtomicU64,
}

impl ScratchDirectory {
    pub(crate) fn create(layout: &StoreLayout) -> Result<Self, StoreError> {
        // The same PID may be in use in another container or on another host.
        let mut number = 0_u32;
        let directory = loop {
            let path = layout
                .tmp()
                .join(format!("{}-{number}", std::process::id()));
            match fs_err::create_dir(&path) {
                Ok(()) => break path,
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
                Err(error) => return Err(StoreError::io("creating", &path, error)),
            }
        };
        let file = lock::open_lock_file(&directory.join("lock"))?;
        lock::acquire_blocking(&file, lock::LockMode::Exclusive)?;
        Ok(Self {
            directory,
            _lock: file,
            next: AtomicU64::new(0),
        })
    }
}

impl Drop for ScratchDirectory {
    fn drop(&mut self) {
        // Any leftovers are removed by the next process that opens the store.
        let _ = fs_err::remove_dir_all(&self.directory);
    }
}

impl StoreDirectory {
    /// Returns the scratch directory, or an error about `doing` if the store is read-only.
    pub(crate) fn require_writable(
        &self,
        doing: &'static str,
    ) -> Result<&ScratchDirectory, StoreError> {
        self.work.as_ref().ok_or_else(|| StoreError::ReadOnly {
            doing,
            path: self.layout.root().to_owned(),
        })
    }

    /// Returns an unused path in this process's scratch directory.
    pub(crate) fn temporary_path(&self, doing: &'static str) -> Result<PathBuf, StoreError> {
        let work = self.require_writable(doing)?;
        let number = work.next.fetch_add(1, Ordering::Relaxed);
        Ok(work.directory.join(number.to_string()))
    }

    /// Atomically replaces a small file, using `write` to create it.
    pub(crate) fn replace_file(
        &self,
        doing: &'static str,
        path: &Path,
        text: &[u8],
        write: impl FnOnce(&Path, &[u8]) -> io::Result<()>,
    ) -> Result<(), StoreError> {
        let new = self.temporary_path(doing)?;
        write(&new, text).map_err(StoreError::at("writing", &new))?;
        if let Some(parent) = path.parent() {
            create_dir_all(parent)?;
        }
        move_into_place(&new, path)
    }

    /// Updates a file's last-use time. This is best effort, since no output depends on it.
    pub(crate) fn touch(&self, path: &Path) {
        if self.work.is_none() {
            return;
        }
        let at = |tv_nsec| Timespec { tv_sec: 0, tv_nsec };
        let times = Timestamps {
            last_access: at(UTIME_OMIT),
            last_modification: at(UTIME_NOW),
        };
        let _ = rustix::fs::utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW);
    }

    /// Whether a file with the object's name and length exists, without checking its content.
    /// Discards the file if its metadata shows that it is corrupt.
    pub(crate) fn holds(&self, expected: &ExpectedObject<'_>) -> Result<bool, StoreError> {
        let path = self.layout.object(expected.digest);
        let found = match fs_err::symlink_metadata(&path) {
            Ok(found) => found,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            Err(error) => return Err(StoreError::io("looking up", &path, error)),
        };
        if let Some(damage) = Damage::from_metadata(&found, expected.len) {
            self.discard(expected, &damage)?;
            return Ok(false);
        }
        self.touch(&path);
        Ok(true)
    }

    /// Reads and verifies an object. A corrupt one is discarded and treated as missing.
    pub(crate) fn read(
        &self,
        expected: &ExpectedObject<'_>,
    ) -> Result<Option<VerifiedObject>, StoreError> {
        if !self.holds(expected)? {
            return Ok(None);
        }
        let path = self.layout.object(expected.digest);
        match object::verify_object(expected.digest, &path) {
            Ok(object) => Ok(Some(object)),
            // Another process collected or discarded it in the meantime.
            Err(Damage::Unreadable(error)) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(damage) => {
                self.discard(expected, &damage)?;
                Ok(None)
            }
        }
    }

    /// Warns about a corrupt object and removes it so that it can be rebuilt.
    fn discard(&self, expected: &ExpectedObject<'_>, damage: &Damage) -> Result<(), StoreError> {
        let path = self.layout.object(expected.digest);
        self.events.warn(format!(
            "the stored result of {} is damaged: {damage} ({}). It will be rebuilt. The disk may be \
             failing: `imgbuild store verify` checks the rest of the store",
            expected.what,
            path.display(),
        ));
        if self.work.is_none() {
            return Ok(());
        }
        let is_directory = fs_err::symlink_metadata(&path).is_ok_and(|found| found.is_dir());
        if is_directory {
            fs_err::remove_dir_all(&path).map_err(StoreError::at("removing", &path))
        } else {
            remove_if_exists(&path)
        }
    }

    /// Moves a finished file with the given `digest` and `len` into the store. An intact existing
    /// object is kept, since other processes may have it mapped.
    pub(crate) fn move_into_store(
        &self,
        file: &File,
        from: &Path,
        digest: Digest,
        len: u64,
    ) -> Result<VerifiedObject, StoreError> {
        let there = self.read(&ExpectedObject {
            digest,
            len: Some(len),
            what: "an earlier build",
        })?;
        if let Some(object) = there {
            remove_if_exists(from)?;
            return Ok(object);
        }
        let mode = std::fs::Permissions::from_mode(0o444);
        file.set_permissions(mode)
            .and_then(|()| file.sync_data())
            .map_err(StoreError::at("writing", from))?;
        let to = self.layout.object(digest);
        if let Some(parent) = to.parent() {
            create_dir_all(parent)?;
        }
        move_into_place(from, &to)?;
        VerifiedObject::map(digest, to.clone(), file, len).map_err(StoreError::at("reading", &to))
    }
}
