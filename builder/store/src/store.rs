use crate::directory::StoreDirectory;
use crate::error::StoreError;
use crate::files::list_directory;
use crate::lock::{self, LockMode, StepLock};
use crate::object::{ExpectedObject, VerifiedObject};
use crate::result::{Realised, StepKey, StepKind, StepOutput, StepResult};
use crate::writer::{ObjectWriter, SeekWriter};
use imgbuild_base::Digest;
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An open store. Cheap to clone and thread-safe. See the crate documentation for its layout and
/// integrity guarantees.
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) directory: Arc<StoreDirectory>,
    /// Whether results from caches and releases count as missing.
    pub(crate) hides_imports: bool,
}

impl Store {
    /// Returns a view of the store in which only results that were built here exist.
    pub fn without_imports(&self) -> Self {
        Self {
            hides_imports: true,
            ..self.clone()
        }
    }

    pub fn path(&self) -> &Path {
        self.directory.layout.root()
    }

    pub fn is_read_only(&self) -> bool {
        self.directory.work.is_none()
    }

    /// Whether an object exists, without reading its content. The lookup counts as a use. An
    /// obviously corrupt object (wrong length, a link or a directory) is removed with a warning and
    /// treated as missing.
    ///
    /// # Errors
    /// Fails on file system errors.
    pub fn holds(&self, expected: &ExpectedObject<'_>) -> Result<bool, StoreError> {
        self.directory.holds(expected)
    }

    /// Reads and verifies an object, or returns `None` if it is missing. A corrupt object is
    /// removed with a warning and treated as missing, so that its step is rerun. Reading counts as
    /// a use.
    ///
    /// # Errors
    /// Fails if the object cannot be looked up, or is corrupt and cannot be removed.
    pub fn read(
        &self,
        expected: &ExpectedObject<'_>,
    ) -> Result<Option<VerifiedObject>, StoreError> {
        self.directory.read(expected)
    }

    /// Reads a result's output `name` like [`Self::read`]. Also returns `None` if the result has no
    /// such output.
    pub fn output(
        &self,
        result: &StepResult,
        name: &str,
    ) -> Result<Option<VerifiedObject>, StoreError> {
        let Some(output) = result.outputs.get(name) else {
            return Ok(None);
        };
        self.read(&ExpectedObject {
            digest: output.digest,
            len: Some(output.len),
            what: &result.what,
        })
    }

    /// Starts writing an object sequentially.
    ///
    /// # Errors
    /// Fails if the store cannot be written to.
    pub fn writer(&self) -> Result<ObjectWriter, StoreError> {
        ObjectWriter::create(
            &self.directory,
            self.directory.temporary_path("adding an object")?,
        )
    }

    /// Starts writing an object with random access.
    ///
    /// # Errors
    /// Fails if the store cannot be written to.
    pub fn seek_writer(&self) -> Result<SeekWriter, StoreError> {
        SeekWriter::create(
            &self.directory,
            self.directory.temporary_path("adding an object")?,
        )
    }

    /// Starts a resumable write of the object `digest`. If an earlier run left a partial file, the
    /// writer starts with a nonzero length. If it is dropped without a commit, the data is kept for
    /// a later run. Falls back to an ordinary writer if another process is writing the same object.
    ///
    /// # Errors
    /// Fails if the store cannot be written to.
    pub fn partial_writer(&self, digest: Digest) -> Result<ObjectWriter, StoreError> {
        self.directory.require_writable("adding an object")?;
        let path = self.directory.layout.partial(digest);
        loop {
            let file = lock::open_lock_file(&path)?;
            if !lock::try_acquire(&file, LockMode::Exclusive)? {
                return self.writer();
            }
            // The previous writer may have finished between our open and lock. Our file is then a
            // committed object and must not be modified.
            let ours = file.metadata().map_err(StoreError::at("reading", &path))?;
            match fs_err::symlink_metadata(&path) {
                Ok(there) if there.ino() == ours.ino() && there.dev() == ours.dev() => {
                    return ObjectWriter::resume(&self.directory, path, file);
                }
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(StoreError::io("reading", &path, error)),
            }
        }
    }

    /// Stores `bytes` as an object.
    ///
    /// # Errors
    /// Fails if the store cannot be written to.
    pub fn put(&self, bytes: &[u8]) -> Result<VerifiedObject, StoreError> {
        let path = self.directory.temporary_path("adding an object")?;
        let mut writer = ObjectWriter::create(&self.directory, path.clone())?;
        writer
            .write_all(bytes)
            .map_err(StoreError::at("writing", &path))?;
        writer.commit()
    }

    /// Creates a private directory on the store's file system, for steps that run external
    /// programs. It is removed on drop.
    ///
    /// # Errors
    /// Fails if the store cannot be written to.
    pub fn scratch(&self) -> Result<Scratch, StoreError> {
        let path = self.directory.temporary_path("running a step")?;
        // The programs have their own working directory, and Go refuses a relative GOPATH.
        let path = std::path::absolute(&path).map_err(StoreError::at("resolving", &path))?;
        fs_err::create_dir(&path).map_err(StoreError::at("creating", &path))?;
        Ok(Scratch {
            path,
            _store: self.clone(),
        })
    }

    /// Returns a step's recorded result if all of its objects still exist. A corrupt result is
    /// treated as missing. The lookup counts as a use of the result and its objects.
    ///
    /// # Errors
    /// Fails on file system errors.
    pub fn result(&self, key: &StepKey) -> Result<Option<StepResult>, StoreError> {
        let path = self.directory.layout.result(key);
        let text = match fs_err::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                return Err(StoreError::io("reading", &path, error));
            }
            // Treat anything else at this path as a corrupt result.
            Err(_) => Vec::new(),
        };
        let Some(result) = StepResult::of_file(&text) else {
            let shown = path.display();
            self.directory.events.warn(format!(
                "the result {shown} is damaged, so its step will run again; the disk may be failing"
            ));
            if path.is_dir() && !self.is_read_only() {
                fs_err::remove_dir_all(&path).map_err(StoreError::at("removing", &path))?;
            }
            return Ok(None);
        };
        if self.hides_imports && result.signer.is_some() {
            return Ok(None);
        }
        for output in result.outputs.values() {
            if !self.holds_output(&result, output)? {
                return Ok(None);
            }
        }
        self.directory.touch(&path);
        Ok(Some(result))
    }

    /// Records a step's result, replacing any previous one.
    ///
    /// # Errors
    /// Returns [`StoreError::MissingObject`] if the result references a missing object. Also fails
    /// if the store cannot be written to.
    pub fn record(&self, key: &StepKey, result: &StepResult) -> Result<(), StoreError> {
        for output in result.outputs.values() {
            if !self.holds_output(result, output)? {
                return Err(StoreError::MissingObject {
                    step: format!("{} ({key})", result.what),
                    digest: output.digest,
                    len: output.len,
                });
            }
        }
        let path = self.directory.layout.result(key);
        let text = result
            .to_file()
            .map_err(io::Error::from)
            .map_err(StoreError::at("encoding", &path))?;
        // No sync is needed, since a file truncated by a power cut is detected when it is read.
        let write = |path: &Path, text: &[u8]| fs_err::write(path, text);
        self.directory
            .replace_file("recording a result", &path, &text, write)
    }

    fn holds_output(&self, result: &StepResult, output: &StepOutput) -> Result<bool, StoreError> {
        self.holds(&ExpectedObject {
            digest: output.digest,
            len: Some(output.len),
            what: &result.what,
        })
    }

    /// Returns all recorded results sorted by key, for `imgbuild why`. Skips corrupt ones and does
    /// not check that their objects exist.
    ///
    /// # Errors
    /// Fails on file system errors.
    pub fn results(&self) -> Result<Vec<(StepKey, StepResult)>, StoreError> {
        let mut all = Vec::new();
        for (key, path) in self.result_files()? {
            let text = match fs_err::read(&path) {
                Ok(text) => text,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(StoreError::io("reading", &path, error)),
            };
            all.extend(StepResult::of_file(&text).map(|result| (key, result)));
        }
        Ok(all)
    }

    /// Removes all imported results signed by `signer`, for a key that is no longer trusted, and
    /// returns their number. Objects are kept, since they are verified by digest.
    ///
    /// # Errors
    /// Fails if the store cannot be written to.
    pub fn revoke(&self, signer: &str) -> Result<usize, StoreError> {
        self.directory.require_writable("forgetting results")?;
        let by_signer = self
            .results()?
            .into_iter()
            .filter(|(_, result)| result.signer.as_deref() == Some(signer));
        let mut forgotten = 0;
        for (key, _) in by_signer {
            let path = self.directory.layout.result(&key);
            fs_err::remove_file(&path).map_err(StoreError::at("removing", &path))?;
            forgotten += 1;
        }
        Ok(forgotten)
    }

    /// Takes the lock for running a step. `what` is used in the message shown while waiting for
    /// another process. Callers should look up the result again after acquiring it.
    ///
    /// # Errors
    /// Fails if the store cannot be written to.
    pub fn lock(&self, key: &StepKey, what: &str) -> Result<StepLock, StoreError> {
        self.directory.require_writable("running a step")?;
        lock::lock_step(
            &self.directory.layout.lock(key),
            what,
            &self.directory.events,
        )
    }

    /// Returns a step's stored result, or else runs `build` under the step's lock and records its
    /// result.
    ///
    /// # Errors
    /// Propagates errors from `build` and from the store.
    pub fn realise<E: From<StoreError>>(
        &self,
        key: &StepKey,
        what: &str,
        build: impl FnOnce() -> Result<StepResult, E>,
    ) -> Result<Realised, E> {
        if let Some(result) = self.result(key)? {
            return Ok(Realised::Cached(result));
        }
        let _guard = self.lock(key, what)?;
        if let Some(result) = self.result(key)? {
            return Ok(Realised::Cached(result));
        }
        let result = build()?;
        self.record(key, &result)?;
        Ok(Realised::Built(result))
    }

    /// Lists all result files, sorted by key. Skips files whose name is not a valid key.
    pub(crate) fn result_files(&self) -> Result<Vec<(StepKey, PathBuf)>, StoreError> {
        let mut all = Vec::new();
        for (name, directory) in list_directory(&self.directory.layout.results())? {
            let Ok(kind) = StepKind::new(name) else {
                continue;
            };
            for (name, path) in list_directory(&directory)? {
                if let Ok(digest) = name.parse() {
                    all.push((StepKey::new(kind.clone(), digest), path));
                }
            }
        }
        all.sort();
        Ok(all)
    }
}

/// A step's private directory, removed when dropped. It keeps the store open.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    _store: Store,
}

impl Scratch {
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs_err::remove_dir_all(&self.path);
    }
}
