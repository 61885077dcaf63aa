//! Reads whole files that a user names or keeps, any of which may be the wrong one.
//!
//! A disk image or a device in place of a key must not exhaust the memory, and a checkout without Git LFS
//! must not pass its pointers off as the files.

use crate::{Bounded, ByteSize, TooLarge};
use std::collections::btree_map::{BTreeMap, Entry};
use std::io::{self, Read as _};
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// Well above any recipe, lock or key.
const MAX_SIZE: ByteSize = ByteSize::mib(64);
/// The first line of a pointer, and the limit of its size, from the specification of Git LFS.
const LFS_VERSION: &[u8] = b"version https://git-lfs.github.com/spec/v1";
const MAX_POINTER_SIZE: usize = 1024;

/// Reads a file of at most 64 MiB.
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    read_at_most(path.as_ref(), MAX_SIZE)
}

/// Like [`read`], for UTF-8 text.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    let path = path.as_ref();
    String::from_utf8(read(path)?).map_err(|_| {
        let problem = format!("{} is not UTF-8 text", path.display());
        io::Error::new(io::ErrorKind::InvalidData, problem)
    })
}

/// Reads a file, a pipe or a device. A pipe gives the same content every time.
///
/// # Errors
/// Fails with [`io::ErrorKind::FileTooLarge`] beyond `limit`, and for a Git LFS pointer.
pub fn read_at_most(path: &Path, limit: ByteSize) -> io::Result<Vec<u8>> {
    static PIPES: Mutex<BTreeMap<PathBuf, Vec<u8>>> = Mutex::new(BTreeMap::new());
    if !path
        .metadata()
        .is_ok_and(|metadata| metadata.file_type().is_fifo())
    {
        return open_and_read(path, limit);
    }
    let mut pipes = PIPES.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(match pipes.entry(std::path::absolute(path)?) {
        Entry::Occupied(entry) => entry.get().clone(),
        Entry::Vacant(entry) => entry.insert(open_and_read(path, limit)?).clone(),
    })
}

fn open_and_read(path: &Path, limit: ByteSize) -> io::Result<Vec<u8>> {
    let file = fs_err::File::open(path)?;
    let what = path.display().to_string();
    let size = file.metadata()?.len();
    if size > limit.get() {
        return Err(io::Error::new(
            io::ErrorKind::FileTooLarge,
            TooLarge { what, limit },
        ));
    }
    // A buffer that grows would leave copies of a key behind.
    let mut bytes = Vec::new();
    bytes.try_reserve_exact(usize::try_from(size).map_err(io::Error::other)?)?;
    Bounded::new(file, limit, &what).read_to_end(&mut bytes)?;
    if bytes.len() < MAX_POINTER_SIZE && bytes.starts_with(LFS_VERSION) {
        let problem =
            format!("{what} is only a Git LFS pointer: fetch its content with `git lfs pull`");
        return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
    }
    Ok(bytes)
}
