use crate::directory::Directory;
use crate::error::StoreError;
use crate::files::entries;
use crate::lock::{self, LockMode, StepLock};
use crate::object::{ExpectedObject, VerifiedObject};
use crate::result::{Realised, StepKey, StepKind, StepOutput, StepResult};
use crate::writer::{ObjectWriter, SeekWriter};
use imgbuild_base::Digest;
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An open store. Cheap to clone and shared between threads; the crate's documentation says
/// how it lies on the disk and what keeps it sound.
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) directory: Arc<Directory>,
}

impl Store {
    #[must_use]
    pub fn path(&self) -> &Path {
        self.directory.layout.root()
    }

    /// Whether nothing can be added.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        self.directory.work.is_none()
    }

    /// Whether the object is there. Looking it up counts as using it. Its content is not read;
    /// what is visibly damaged (another length, a link, a directory) is removed with a warning
    /// and counts as absent.
    ///
    /// # Errors
    /// When the file system refuses to say.
    pub fn holds(&self, expected: &ExpectedObject<'_>) -> Result<bool, StoreError> {
        self.directory.holds(expected)
    }

    /// The object's content, hashed as it is read; `None` if it is not there. A damaged object
    /// is removed with a warning and counts as absent, so that its step is run again. Reading
    /// counts as using it.
    ///
    /// # Errors
    /// When the file system refuses to say, or to remove what is damaged.
    pub fn read(
        &self,
        expected: &ExpectedObject<'_>,
    ) -> Result<Option<VerifiedObject>, StoreError> {
        self.directory.read(expected)
    }

    /// The object of that name among a result's, as [`Self::read`]; `None` also if the result
    /// names none.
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

    /// Begins an object that is written from its first byte to its last.
    ///
    /// # Errors
    /// When the store cannot be written to.
    pub fn writer(&self) -> Result<ObjectWriter, StoreError> {
        ObjectWriter::create(
            &self.directory,
            self.directory.temporary("adding an object")?,
        )
    }

    /// Begins an object that is written in any order.
    ///
    /// # Errors
    /// When the store cannot be written to.
    pub fn seek_writer(&self) -> Result<SeekWriter, StoreError> {
        SeekWriter::create(
            &self.directory,
            self.directory.temporary("adding an object")?,
        )
    }

    /// Begins the object `digest`, or goes on with what an earlier run left of it: then the
    /// writer's length is not zero. Dropped without a commit, it stays for a later run. If
    /// another process is writing the same one, this is an ordinary writer.
    ///
    /// # Errors
    /// When the store cannot be written to.
    pub fn partial_writer(&self, digest: Digest) -> Result<ObjectWriter, StoreError> {
        self.directory.writable("adding an object")?;
        let path = self.directory.layout.partial(digest);
        loop {
            let file = lock::open(&path)?;
            if !lock::attempt(&file, LockMode::Exclusive)? {
                return self.writer();
            }
            // Between opening and locking, its writer may have finished: then the file we
            // hold is an object by now, and must not be touched.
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

    /// Makes `bytes` an object.
    ///
    /// # Errors
    /// When the store cannot be written to.
    pub fn put(&self, bytes: &[u8]) -> Result<VerifiedObject, StoreError> {
        let path = self.directory.temporary("adding an object")?;
        let mut writer = ObjectWriter::create(&self.directory, path.clone())?;
        writer
            .write_all(bytes)
            .map_err(StoreError::at("writing", &path))?;
        writer.commit()
    }

    /// A directory of this process's own on the store's file system, for steps that run
    /// programs; it is removed when dropped.
    ///
    /// # Errors
    /// When the store cannot be written to.
    pub fn scratch(&self) -> Result<Scratch, StoreError> {
        let path = self.directory.temporary("running a step")?;
        fs_err::create_dir(&path).map_err(StoreError::at("creating", &path))?;
        Ok(Scratch {
            path,
            _store: self.clone(),
        })
    }

    /// What the step gave when it was last run, if all of it is still there. An unreadable
    /// result counts as none. Looking it up counts as using it and its objects.
    ///
    /// # Errors
    /// When the file system refuses to say.
    pub fn result(&self, key: &StepKey) -> Result<Option<StepResult>, StoreError> {
        let path = self.directory.layout.result(key);
        let text = match fs_err::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                return Err(StoreError::io("reading", &path, error));
            }
            // Whatever else is there in its place, it is not a result.
            Err(_) => Vec::new(),
        };
        let Some(result) = StepResult::of_file(&text) else {
            let shown = path.display();
            self.directory.events.warn(format!(
                "the result {shown} is damaged, its step is run again; the disk may be failing"
            ));
            if path.is_dir() && !self.is_read_only() {
                fs_err::remove_dir_all(&path).map_err(StoreError::at("removing", &path))?;
            }
            return Ok(None);
        };
        for output in result.outputs.values() {
            if !self.holds_output(&result, output)? {
                return Ok(None);
            }
        }
        self.directory.touch(&path);
        Ok(Some(result))
    }

    /// Remembers what a step gave, in place of what may have been remembered before.
    ///
    /// # Errors
    /// [`StoreError::MissingObject`] when it names an object that is not there; otherwise when
    /// the store cannot be written to.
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
        let text = result.to_file().map_err(io::Error::from);
        let text = text.map_err(StoreError::at("encoding", &path))?;
        // Not synchronised: what a power cut leaves of it is found out by its end.
        let write = |path: &Path, text: &[u8]| fs_err::write(path, text);
        self.directory
            .replace("recording a result", &path, &text, write)
    }

    fn holds_output(&self, result: &StepResult, output: &StepOutput) -> Result<bool, StoreError> {
        self.holds(&ExpectedObject {
            digest: output.digest,
            len: Some(output.len),
            what: &result.what,
        })
    }

    /// Every result remembered, in the order of their keys; for `imgbuild why`. Damaged ones
    /// are left out, and objects are not looked for.
    ///
    /// # Errors
    /// When the file system refuses to say.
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

    /// Forgets every result that was taken over from others because `signer` said so, for a key that
    /// is no longer to be trusted. How many there were. Objects stay: they are what their names say.
    ///
    /// # Errors
    /// When the store cannot be written to.
    pub fn revoke(&self, signer: &str) -> Result<usize, StoreError> {
        self.directory.writable("forgetting results")?;
        let results = self.results()?.into_iter();
        let by_signer = results.filter(|(_, result)| result.signer.as_deref() == Some(signer));
        let mut forgotten = 0;
        for (key, _) in by_signer {
            let path = self.directory.layout.result(&key);
            fs_err::remove_file(&path).map_err(StoreError::at("removing", &path))?;
            forgotten += 1;
        }
        Ok(forgotten)
    }

    /// The right to run the step; `what` is for the message while another process has it.
    /// Look the result up again once it is granted.
    ///
    /// # Errors
    /// When the store cannot be written to.
    pub fn lock(&self, key: &StepKey, what: &str) -> Result<StepLock, StoreError> {
        self.directory.writable("running a step")?;
        lock::exclusive(
            &self.directory.layout.lock(key),
            what,
            &self.directory.events,
        )
    }

    /// The step's result: from the store, or by running `build` while no other process does, and
    /// recording what it gives.
    ///
    /// # Errors
    /// `build`'s, and the store's.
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

    /// Every result's file, in the order of the keys. Files that bear no key's name are left
    /// out.
    pub(crate) fn result_files(&self) -> Result<Vec<(StepKey, PathBuf)>, StoreError> {
        let mut all = Vec::new();
        for (name, directory) in entries(&self.directory.layout.results())? {
            let Ok(kind) = StepKind::new(name) else {
                continue;
            };
            for (name, path) in entries(&directory)? {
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
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs_err::remove_dir_all(&self.path);
    }
}
