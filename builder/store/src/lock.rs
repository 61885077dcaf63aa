//! File locks at the three scopes that the store needs: step, process and store.

use crate::error::StoreError;
use fs_err::{File, OpenOptions};
use imgbuild_base::Events;
use std::fs::TryLockError;
use std::io::{self, Read, Seek as _, Write as _};
use std::path::Path;

/// An exclusive lock for building a step. Released on drop or when the process dies.
#[derive(Debug)]
#[must_use = "the lock is released when the guard is dropped"]
pub struct StepLock {
    _file: File,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LockMode {
    Shared,
    Exclusive,
}

/// Opens a lock file, creating it if permitted.
pub(crate) fn open_lock_file(path: &Path) -> Result<File, StoreError> {
    OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)
        .map_err(StoreError::at("opening the lock", path))
}

/// Takes the lock if it is free, and returns whether it did.
pub(crate) fn try_acquire(file: &File, mode: LockMode) -> Result<bool, StoreError> {
    let lock = file.file();
    loop {
        let tried = match mode {
            LockMode::Shared => lock.try_lock_shared(),
            LockMode::Exclusive => lock.try_lock(),
        };
        return match tried {
            Ok(()) => Ok(true),
            Err(TryLockError::WouldBlock) => Ok(false),
            Err(TryLockError::Error(error)) if is_interruption(&error) => continue,
            Err(TryLockError::Error(error)) => Err(StoreError::io("locking", file.path(), error)),
        };
    }
}

/// Takes the lock, blocking until it is available.
pub(crate) fn acquire_blocking(file: &File, mode: LockMode) -> Result<(), StoreError> {
    let lock = file.file();
    loop {
        let taken = match mode {
            LockMode::Shared => lock.lock_shared(),
            LockMode::Exclusive => lock.lock(),
        };
        return match taken {
            Err(error) if is_interruption(&error) => continue,
            taken => taken.map_err(StoreError::at("locking", file.path())),
        };
    }
}

/// Releases the lock without closing its file.
pub(crate) fn release_lock(file: &File) -> Result<(), StoreError> {
    let released = file.file().unlock();
    released.map_err(StoreError::at("unlocking", file.path()))
}

fn is_interruption(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::Interrupted
}

/// Takes the exclusive lock at `path` for building `what`. If it has to wait, reports the holder
/// recorded in the lock file.
pub(crate) fn lock_step(path: &Path, what: &str, events: &Events) -> Result<StepLock, StoreError> {
    let label = format!("process {}", std::process::id());
    let mut file = open_lock_file(path)?;
    if !try_acquire(&file, LockMode::Exclusive)? {
        let mut holder = String::new();
        // This is only for the message. The holder may not have written its label yet, or may be
        // unable to.
        let _ = Read::by_ref(&mut file)
            .take(200)
            .read_to_string(&mut holder);
        let holder = match holder.trim() {
            "" => "another imgbuild process".to_owned(),
            // Two programs from one Go module share a workspace, for example.
            holder if holder == label => "another step".to_owned(),
            holder => format!("another imgbuild process ({holder})"),
        };
        events.note(format!("waiting for {holder} to finish {what}"));
        acquire_blocking(&file, LockMode::Exclusive)?;
    }
    // Best effort: on a full disk, the lock still works without its label.
    let _ = file
        .set_len(0)
        .and_then(|()| file.rewind())
        .and_then(|()| writeln!(file, "{label}"));
    Ok(StepLock { _file: file })
}
