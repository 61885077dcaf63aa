//! Object types: lookup requests, verified content and kinds of corruption.

use crate::map;
use bytes::Bytes;
use fs_err::File;
use imgbuild_base::{Digest, Hasher};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// An object to look up. It may be missing or corrupt.
#[derive(Clone, Copy, Debug)]
pub struct ExpectedObject<'a> {
    /// SHA-256 of the content, which is also the object's name.
    pub digest: Digest,
    /// Length in bytes, if known.
    pub len: Option<u64>,
    /// Description for messages, such as the step that produced the object.
    pub what: &'a str,
}

/// An object whose digest was verified in this run, when it was written or read. Its bytes stay
/// valid even if it is removed from the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedObject {
    digest: Digest,
    path: PathBuf,
    bytes: Bytes,
}

impl VerifiedObject {
    /// Maps the open file of an object whose `len` bytes have just been hashed to `digest`.
    pub(crate) fn map(digest: Digest, path: PathBuf, file: &File, len: u64) -> io::Result<Self> {
        let bytes = map::map_file(file, len)?;
        Ok(Self {
            digest,
            path,
            bytes,
        })
    }

    pub const fn digest(&self) -> Digest {
        self.digest
    }

    /// Returns the object's path, for external programs. Reads through it are not verified. Never
    /// write to it.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the length in bytes.
    pub fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Returns the memory-mapped content.
    pub const fn bytes(&self) -> &Bytes {
        &self.bytes
    }
}

/// The ways in which an object can be corrupt.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Damage {
    #[error("it is {0} instead of a regular file")]
    NotAFile(&'static str),
    #[error("it is {found} bytes instead of {expected}")]
    Length { expected: u64, found: u64 },
    #[error("its content has the SHA-256 {found}")]
    Content { found: Digest },
    #[error("it cannot be read: {0}")]
    Unreadable(io::Error),
}

impl Damage {
    /// Detects corruption from the file's metadata alone.
    pub(crate) fn from_metadata(found: &std::fs::Metadata, len: Option<u64>) -> Option<Self> {
        if found.is_symlink() {
            return Some(Self::NotAFile("a symbolic link"));
        }
        if found.is_dir() {
            return Some(Self::NotAFile("a directory"));
        }
        if !found.is_file() {
            return Some(Self::NotAFile("a special file"));
        }
        let expected = len?;
        let found = found.len();
        (found != expected).then_some(Self::Length { expected, found })
    }
}

/// Reads and hashes the object at `path`.
///
/// The file is read with read(2) before it is mapped, so that a bad disk block causes an error
/// rather than a SIGBUS. This also warms the page cache.
pub(crate) fn verify_object(digest: Digest, path: &Path) -> Result<VerifiedObject, Damage> {
    let mut file = File::open(path).map_err(Damage::Unreadable)?;
    let (found, len) = hash_to_end(&mut file).map_err(Damage::Unreadable)?;
    if found != digest {
        return Err(Damage::Content { found });
    }
    VerifiedObject::map(digest, path.to_owned(), &file, len).map_err(Damage::Unreadable)
}

/// Hashes the rest of `from` and returns the digest and the number of bytes read.
pub(crate) fn hash_to_end(from: &mut impl Read) -> io::Result<(Digest, u64)> {
    let mut hasher = Hasher::new();
    let mut buffer = vec![0; 256 << 10];
    let mut len = 0;
    loop {
        match from.read(&mut buffer) {
            Ok(0) => return Ok((hasher.finish(), len)),
            Ok(read) => {
                hasher.update(&buffer[..read]);
                len += read as u64;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}
