//! Writers that create objects. Uncommitted data is removed.

use crate::directory::StoreDirectory;
use crate::error::StoreError;
use crate::object::{VerifiedObject, hash_to_end};
use fs_err::{File, OpenOptions};
use imgbuild_base::{Digest, Hasher};
use rustix::fs::{Advice, fadvise};
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Write};
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::Arc;

/// Buffer size, large enough to avoid a system call for each small write.
const BUFFER: usize = 128 << 10;
/// Number of bytes after which writeback is started.
const WRITEBACK: u64 = 2 << 20;

/// A temporary file that is removed on drop, unless it was committed (its name may then be in use
/// again) or a later run can resume it.
#[derive(Debug)]
pub(crate) struct TemporaryFile {
    directory: Arc<StoreDirectory>,
    path: PathBuf,
    keep: bool,
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        if !self.keep {
            // Any leftovers are removed when the store is next opened.
            let _ = fs_err::remove_file(&self.path);
        }
    }
}

/// Streams bytes into the store, hashing them as they are written.
#[derive(Debug)]
pub struct ObjectWriter {
    file: BufWriter<File>,
    hasher: HasherState,
    len: u64,
    unfinished: TemporaryFile,
}

/// Wraps [`Hasher`] to provide the `Debug` impl that a public struct needs.
struct HasherState(Hasher);

impl std::fmt::Debug for HasherState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Hasher")
    }
}

impl ObjectWriter {
    /// Starts a new object.
    pub(crate) fn create(
        directory: &Arc<StoreDirectory>,
        path: PathBuf,
    ) -> Result<Self, StoreError> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .open(&path)
            .map_err(StoreError::at("creating", &path))?;
        Ok(Self {
            file: BufWriter::with_capacity(BUFFER, file),
            hasher: HasherState(Hasher::new()),
            len: 0,
            unfinished: TemporaryFile {
                directory: directory.clone(),
                path,
                keep: false,
            },
        })
    }

    /// Resumes the partial object in `file`, which must be locked and located at `path`.
    pub(crate) fn resume(
        directory: &Arc<StoreDirectory>,
        path: PathBuf,
        mut file: File,
    ) -> Result<Self, StoreError> {
        let failed = StoreError::at("reading", &path);
        let mut hasher = Hasher::new();
        let len = io::copy(&mut file, &mut hasher).map_err(failed)?;
        Ok(Self {
            file: BufWriter::with_capacity(BUFFER, file),
            hasher: HasherState(hasher),
            len,
            unfinished: TemporaryFile {
                directory: directory.clone(),
                path,
                keep: true,
            },
        })
    }

    /// Returns the number of bytes written, including those from an earlier run.
    pub const fn len(&self) -> u64 {
        self.len
    }

    /// Whether nothing has been written yet.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the digest of the bytes written so far.
    pub fn digest(&self) -> Digest {
        self.hasher.0.clone().finish()
    }

    /// Discards everything written so far.
    ///
    /// # Errors
    /// Fails if the file cannot be truncated.
    pub fn restart(&mut self) -> Result<(), StoreError> {
        let path = &self.unfinished.path;
        self.file
            .seek(SeekFrom::Start(0))
            .and_then(|_| self.file.get_ref().set_len(0))
            .map_err(StoreError::at("emptying", path))?;
        self.hasher = HasherState(Hasher::new());
        self.len = 0;
        Ok(())
    }

    /// Adds the written data to the store as an object.
    ///
    /// # Errors
    /// Fails on I/O errors such as a full disk, in which case the data is discarded.
    pub fn commit(mut self) -> Result<VerifiedObject, StoreError> {
        self.unfinished.keep = false;
        let path = &self.unfinished.path;
        self.file.flush().map_err(StoreError::at("writing", path))?;
        let digest = self.digest();
        let file = self.file.get_ref();
        let directory = &self.unfinished.directory;
        let object = directory.move_into_store(file, path, digest, self.len)?;
        self.unfinished.keep = true;
        Ok(object)
    }

    /// Commits the object if it has the expected digest and length.
    ///
    /// # Errors
    /// Returns [`StoreError::Mismatch`] if it does not, and otherwise fails like [`Self::commit`].
    /// The data is discarded on failure.
    pub fn commit_expecting(
        mut self,
        expected: Digest,
        expected_len: Option<u64>,
    ) -> Result<VerifiedObject, StoreError> {
        let found = self.digest();
        if found != expected || expected_len.is_some_and(|len| len != self.len) {
            self.unfinished.keep = false;
            return Err(StoreError::Mismatch {
                expected,
                expected_len,
                found,
                found_len: self.len,
            });
        }
        self.commit()
    }
}

impl Write for ObjectWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let path = &self.unfinished.path;
        let written = self
            .file
            .write(bytes)
            .map_err(StoreError::at("writing", path))?;
        self.hasher.0.update(&bytes[..written]);
        self.len += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// A seekable object writer, for formats whose header is written last. The content can be read
/// back, and is hashed on commit.
#[derive(Debug)]
pub struct SeekWriter {
    file: BufWriter<File>,
    /// Bytes written since the last writeback was started.
    dirty: u64,
    unfinished: TemporaryFile,
}

impl SeekWriter {
    pub(crate) fn create(
        directory: &Arc<StoreDirectory>,
        path: PathBuf,
    ) -> Result<Self, StoreError> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .open(&path)
            .map_err(StoreError::at("creating", &path))?;
        Ok(Self {
            file: BufWriter::with_capacity(BUFFER, file),
            dirty: 0,
            unfinished: TemporaryFile {
                directory: directory.clone(),
                path,
                keep: false,
            },
        })
    }

    /// Starts writeback early so that `commit` has less to wait for. On this advice, Linux starts
    /// writing dirty pages but keeps them cached.
    fn start_writeback(&mut self) {
        let dirty = std::mem::take(&mut self.dirty);
        if let Ok(end) = self.file.stream_position() {
            let start = end.saturating_sub(dirty);
            let _ = fadvise(
                self.file.get_ref(),
                start,
                NonZeroU64::new(dirty),
                Advice::DontNeed,
            );
        }
    }

    /// Adds the file to the store as an object.
    ///
    /// # Errors
    /// Fails on I/O errors such as a full disk, in which case the data is discarded.
    pub fn commit(mut self) -> Result<VerifiedObject, StoreError> {
        let path = &self.unfinished.path;
        self.file
            .rewind()
            .map_err(StoreError::at("writing", path))?;
        let (digest, len) =
            hash_to_end(self.file.get_mut()).map_err(StoreError::at("verifying", path))?;
        let directory = &self.unfinished.directory;
        let object = directory.move_into_store(self.file.get_ref(), path, digest, len)?;
        self.unfinished.keep = true;
        Ok(object)
    }
}

impl Write for SeekWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let path = &self.unfinished.path;
        let written = self
            .file
            .write(bytes)
            .map_err(StoreError::at("writing", path))?;
        self.dirty += written as u64;
        if self.dirty >= WRITEBACK {
            self.start_writeback();
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Seek for SeekWriter {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}

impl Read for SeekWriter {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.file.flush()?;
        self.file.get_mut().read(into)
    }
}
