//! Objects: what is asked for, what was verified, and what can be wrong with one.

use crate::map;
use bytes::Bytes;
use fs_err::File;
use imgbuild_base::{Digest, Hasher};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// An object that is looked for. Nothing is said about whether it is there, or undamaged.
#[derive(Clone, Copy, Debug)]
pub struct ExpectedObject<'a> {
    /// The SHA-256 of its content, which is its name.
    pub digest: Digest,
    /// Its length in bytes, where that is known.
    pub len: Option<u64>,
    /// What it is, for messages: the step that made it, for example.
    pub what: &'a str,
}

/// Content of the store that was hashed in this run, while it was written or when it was read,
/// and has the digest it is named by. Its bytes stay valid when the object is removed from the
/// store meanwhile.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedObject {
    digest: Digest,
    path: PathBuf,
    bytes: Bytes,
}

impl VerifiedObject {
    /// Maps the open file of an object whose `len` bytes were hashed to `digest` just now.
    pub(crate) fn map(digest: Digest, path: PathBuf, file: &File, len: u64) -> io::Result<Self> {
        let bytes = map::map(file, len)?;
        Ok(Self {
            digest,
            path,
            bytes,
        })
    }

    /// Its SHA-256, which is its name.
    #[must_use]
    pub const fn digest(&self) -> Digest {
        self.digest
    }

    /// Its file, for programs that need a path; what they read there is not verified again.
    /// Never write to it.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Its length in bytes.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Whether it has no bytes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Its content, mapped into memory.
    #[must_use]
    pub const fn bytes(&self) -> &Bytes {
        &self.bytes
    }
}

/// What is wrong with an object.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Damage {
    #[error("it is {0} instead of a regular file")]
    NotAFile(&'static str),
    #[error("it has {found} bytes instead of {expected}")]
    Length { expected: u64, found: u64 },
    #[error("its content has the SHA-256 {found}")]
    Content { found: Digest },
    #[error("it cannot be read: {0}")]
    Unreadable(io::Error),
}

impl Damage {
    /// What can be told without reading the object.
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
/// It is read with read(2) before it is mapped: a disk that fails to give a block is an error
/// here, but would be a SIGBUS in a mapping. What was read is then in the page cache.
pub(crate) fn verify(digest: Digest, path: &Path) -> Result<VerifiedObject, Damage> {
    let mut file = File::open(path).map_err(Damage::Unreadable)?;
    let (found, len) = hash(&mut file).map_err(Damage::Unreadable)?;
    if found != digest {
        return Err(Damage::Content { found });
    }
    VerifiedObject::map(digest, path.to_owned(), &file, len).map_err(Damage::Unreadable)
}

/// The digest and the number of all bytes that `from` still gives.
pub(crate) fn hash(from: &mut impl Read) -> io::Result<(Digest, u64)> {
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
