//! Reads, decrypts and creates the cluster secret file.
//!
//! A secret is created once in a cluster's lifetime. If a [`SecretRecord`] shows that one existed,
//! a build with a missing or different secret fails before writing anything, because it would
//! produce a different cluster.

pub mod brought;
pub mod choice;
pub(super) mod error;
pub mod history;
pub mod pin;
pub mod record;

pub use crate::project::secret::error::SecretFileError;

use crate::lock::Lock;
use crate::output::gitignore::{PrivateFile, keep_out_of_git};
use crate::output::permissions::warn_if_shared;
use crate::output::put_new_file;
use crate::project::Project;
use crate::project::secret::history::{HistoryError, check_current, complete_secret};
use crate::project::secret::record::SecretRecord;
use imgbuild_base::{AnyError, Bounded, ByteSize, Events, Failure, input};
use imgbuild_pki::{
    AskPassphrase, Certificate, ClusterSecret, IdentityFile, OpenSecretError, PrivateText,
    SecretError, SecretFingerprint, SecretValue, is_sealed,
};
use std::fmt;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use zeroize::Zeroizing;

/// Options for locating and decrypting a secret.
#[derive(Clone, Debug, Default)]
pub struct SecretOptions {
    /// Defaults to a file next to the recipe.
    pub file: Option<PathBuf>,
    /// age or SSH private key files for decrypting the secret.
    pub identities: Vec<PathBuf>,
    /// The prompt for passphrases, if any.
    pub ask: Option<AskPassphrase>,
}

/// A cluster secret file.
#[derive(Clone)]
pub struct SecretFile {
    path: PathBuf,
    identities: Vec<PathBuf>,
    ask: AskPassphrase,
    lock: SecretLock,
    /// Cached after the first read, so that the passphrase is requested only once.
    read: Arc<OnceLock<ClusterSecret>>,
}

/// The lock that a secret is compared with.
#[derive(Clone)]
enum SecretLock {
    /// The file is read without a recipe.
    Ignored,
    Unreadable(Arc<crate::project::ProjectError>),
    /// `None` if the recipe has no lock.
    Read(Option<Arc<Lock>>),
}

impl fmt::Debug for SecretFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SecretFile").field(&self.path).finish()
    }
}

/// Size limit for a secret file, large enough for a secret encrypted to a hundred keys.
const MAX_FILE_SIZE: ByteSize = ByteSize::mib(1);

/// The first line of a secret that `imgbuild lock` has created, before the user could choose one.
const CREATED_BY_LOCK: &str = "# Created by `imgbuild lock`.\n";

impl SecretFile {
    /// Uses the path in `options`, falling back to `default`.
    pub fn new(options: &SecretOptions, default: PathBuf) -> Self {
        Self {
            path: options.file.clone().unwrap_or(default),
            identities: options.identities.clone(),
            ask: options.ask.unwrap_or(|_| None),
            lock: SecretLock::Ignored,
            read: Arc::default(),
        }
    }

    /// Like [`Self::new`] for a recipe's secret, which must fit its lock.
    pub fn for_project(options: &SecretOptions, project: &Project) -> Self {
        let read = |lock: Option<Lock>| SecretLock::Read(lock.map(Arc::new));
        Self {
            lock: project
                .lock()
                .map_or_else(|error| SecretLock::Unreadable(Arc::new(error)), read),
            ..Self::new(options, project.secret_path())
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads the secret, which must exist. Warns if it does not match `record`.
    pub fn read(
        &self,
        record: Option<SecretRecord>,
        events: &Events,
    ) -> Result<ClusterSecret, SecretFileError> {
        self.check_lock(self.read_any(record, events)?)
    }

    /// Like [`Self::read`], also if the secret or the lock is behind the other. The result gives the
    /// right values, but must not be used with the lock's keys.
    pub fn read_any(
        &self,
        record: Option<SecretRecord>,
        events: &Events,
    ) -> Result<ClusterSecret, SecretFileError> {
        if !self.exists()? {
            return Err(SecretFileError::Missing {
                path: self.path.clone(),
                record,
            });
        }
        let secret = self.read_and_complete(events)?;
        if let Some(record) = record
            && let Some(error) = self.mismatch_error(&secret, record)
        {
            events.warn(error.to_string());
        }
        Ok(secret)
    }

    /// Reads the secret, or generates it if the file does not exist, and returns whether it is new.
    /// This is the only use of randomness in a build. Fails if `record` refers to a different
    /// secret.
    pub fn read_or_create(
        &self,
        record: Option<SecretRecord>,
        events: &Events,
    ) -> Result<(ClusterSecret, bool), SecretFileError> {
        match self.read_matching(record, events)? {
            Some(secret) => Ok((secret, false)),
            None => self.create_file("", events),
        }
    }

    /// Reads the secret, which must match `record`. Returns `None` if the cluster has none yet.
    pub(crate) fn read_matching(
        &self,
        record: Option<SecretRecord>,
        events: &Events,
    ) -> Result<Option<ClusterSecret>, SecretFileError> {
        if self.exists()? {
            let secret = self.check_lock(self.read_and_complete(events)?)?;
            let error = record.and_then(|record| self.mismatch_error(&secret, record));
            return error.map_or(Ok(Some(secret)), Err);
        }
        let path = self.path.clone();
        match record {
            Some(record) if record.is_lock() => Err(SecretFileError::NotCopied { path, record }),
            Some(record) => Err(SecretFileError::Lost { path, record }),
            None => Ok(None),
        }
    }

    /// Generates the secret for a recipe's first lock, and returns whether it is new.
    pub(crate) fn create_for_lock(
        &self,
        events: &Events,
    ) -> Result<(ClusterSecret, bool), SecretFileError> {
        self.create_file(CREATED_BY_LOCK, events)
    }

    /// Returns the fingerprint, if [`Self::create_for_lock`] wrote the file.
    pub(crate) fn fingerprint_if_created_by_lock(&self) -> Option<SecretFingerprint> {
        let bytes = self
            .path
            .is_file()
            .then(|| self.read_bytes(&Events::none()))?
            .ok()?;
        let text = std::str::from_utf8(&bytes)
            .ok()?
            .strip_prefix(CREATED_BY_LOCK)?;
        Some(ClusterSecret::parse(text).ok()?.fingerprint())
    }

    /// Makes git ignore the file, unless it is encrypted and so may be committed.
    pub(crate) fn keep_out_of_git(&self, events: &Events) {
        // A pipe can be read only once.
        if self.path.is_file() && self.is_encrypted().is_ok_and(|is_encrypted| !is_encrypted) {
            keep_out_of_git(PrivateFile::File(&self.path), events);
        }
    }

    fn create_file(
        &self,
        comment: &str,
        events: &Events,
    ) -> Result<(ClusterSecret, bool), SecretFileError> {
        let secret = ClusterSecret::generate().map_err(SecretFileError::Generate)?;
        let text = Zeroizing::new([comment, secret.to_text().expose()].concat());
        match put_new_file(&self.path, text.as_bytes(), 0o600) {
            Ok(()) => {
                keep_out_of_git(PrivateFile::NewSecret(&self.path), events);
                Ok((secret, true))
            }
            // A concurrent build created the secret first, so use that one.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Ok((self.read_and_complete(events)?, false))
            }
            Err(source) => Err(SecretFileError::Keep {
                path: self.path.clone(),
                source,
            }),
        }
    }

    /// Whether the file exists. A dangling symlink is an error, since its target may be on an
    /// unmounted disk.
    pub(crate) fn exists(&self) -> Result<bool, SecretFileError> {
        if self.read.get().is_some() {
            return Ok(true);
        }
        match fs_err::symlink_metadata(&self.path) {
            Ok(about) if about.is_symlink() => {
                fs_err::metadata(&self.path).map_err(SecretFileError::Read)?;
                Ok(true)
            }
            Ok(_) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(SecretFileError::Read(error)),
        }
    }

    /// If `record` holds only a CA certificate, checks that it is the one derived from this secret.
    pub fn check_authority(
        &self,
        secret: &ClusterSecret,
        record: Option<SecretRecord>,
        authority: &Certificate,
    ) -> Result<(), SecretFileError> {
        match record {
            Some(record) if record.knows.is_different_ca_named_like(authority) => {
                Err(self.describe_mismatch(secret.fingerprint(), record))
            }
            _ => Ok(()),
        }
    }

    fn mismatch_error(
        &self,
        secret: &ClusterSecret,
        record: SecretRecord,
    ) -> Option<SecretFileError> {
        let found = secret.fingerprint();
        let is_foreign = |known| secret.history().all(|it| it.fingerprint() != known);
        let differs = record.fingerprint().is_some_and(is_foreign);
        differs.then(|| self.describe_mismatch(found, record))
    }

    fn describe_mismatch(&self, found: SecretFingerprint, record: SecretRecord) -> SecretFileError {
        let path = self.path.clone();
        if record.locked == Some(found) {
            SecretFileError::StrayOutput { path, record }
        } else {
            SecretFileError::Foreign {
                path,
                found,
                record,
            }
        }
    }

    pub fn is_encrypted(&self) -> Result<bool, SecretFileError> {
        Ok(is_sealed(&self.read_bytes(&Events::none())?))
    }

    /// Reads the raw file without decrypting it.
    fn read_bytes(&self, events: &Events) -> Result<Zeroizing<Vec<u8>>, SecretFileError> {
        // Preallocate, because a growing vector leaves copies of the secret in memory.
        let mut bytes = Zeroizing::new(Vec::with_capacity(64 << 10));
        let file = fs_err::File::open(&self.path).map_err(SecretFileError::Read)?;
        let mut file = Bounded::new(file, MAX_FILE_SIZE, self.path.display().to_string());
        file.read_to_end(&mut bytes)
            .map_err(SecretFileError::Read)?;
        if !is_sealed(&bytes) {
            warn_if_shared(&self.path, events);
        }
        Ok(bytes)
    }

    fn read_and_parse(&self, events: &Events) -> Result<ClusterSecret, SecretFileError> {
        if let Some(secret) = self.read.get() {
            return Ok(secret.clone());
        }
        let bytes = self.read_bytes(events)?;
        let parsed = if is_sealed(&bytes) {
            let opened = self.decrypt(&bytes, events)?;
            ClusterSecret::parse(opened.expose())
        } else {
            match std::str::from_utf8(&bytes) {
                Ok(text) => ClusterSecret::parse(text),
                Err(_) => Err(SecretError::NoText),
            }
        };
        let secret = parsed.map_err(|source| SecretFileError::Parse {
            path: self.path.clone(),
            source,
        })?;
        Ok(self.read.get_or_init(|| secret).clone())
    }

    fn read_and_complete(&self, events: &Events) -> Result<ClusterSecret, SecretFileError> {
        let secret = self.read_and_parse(events)?;
        Ok(match &self.lock {
            SecretLock::Ignored => secret,
            SecretLock::Unreadable(error) => {
                return Err(HistoryError::UnreadableLock(Arc::clone(error)).into());
            }
            SecretLock::Read(lock) => complete_secret(secret, &self.path, lock.as_deref())?,
        })
    }

    fn check_lock(&self, secret: ClusterSecret) -> Result<ClusterSecret, SecretFileError> {
        if let SecretLock::Read(Some(lock)) = &self.lock {
            check_current(&secret, &self.path, lock)?;
        }
        Ok(secret)
    }

    /// Whether `secret`, which was read from this file, has former secrets that only the lock contains.
    pub fn lacks_former(&self, secret: &ClusterSecret) -> bool {
        secret.former().is_some() && self.read.get().is_some_and(|own| own.former().is_none())
    }

    /// Reads the file of a `[[secret]]`, and decrypts it with this file's identities if necessary.
    pub(crate) fn read_other(&self, path: &Path, events: &Events) -> Result<SecretValue, AnyError> {
        let name = path.display().to_string();
        let read = |from: &mut dyn io::Read| {
            let mut bytes = Zeroizing::new(Vec::with_capacity(64 << 10));
            let read = Bounded::new(from, MAX_FILE_SIZE, name.clone()).read_to_end(&mut bytes);
            read.map(|_| bytes)
        };
        let mut bytes = fs_err::File::open(path)
            .and_then(|mut file| read(&mut file))
            .map_err(|error| {
                let hint = "write the value to that file, or remove `source` to derive one";
                Failure::Recipe.error(error).hint(hint)
            })?;
        if is_sealed(&bytes) {
            let failed = |source| SecretFileError::Open {
                path: path.to_owned(),
                source,
            };
            let identities = read_identities(&self.identities, events)?;
            let opened = imgbuild_pki::open(bytes.trim_ascii_start(), &name, &identities, self.ask)
                .and_then(|mut opened| read(&mut opened).map_err(|_| OpenSecretError::Damaged));
            bytes = opened.map_err(|source| match source {
                OpenSecretError::Damaged => Failure::Other
                    .error(format!("{name}: {source}"))
                    .hint("encrypt the value again with age"),
                _ => failed(source).into(),
            })?;
        } else {
            warn_if_shared(path, events);
        }
        let value = SecretValue::of_file(bytes);
        if value.expose().is_empty() {
            let error = Failure::Recipe.error(format!("{name} is empty"));
            return Err(
                error.hint("write the value to that file, or remove `source` to derive one")
            );
        }
        Ok(value)
    }

    /// Decrypts `sealed` with this file's identities.
    pub fn decrypt(&self, sealed: &[u8], events: &Events) -> Result<PrivateText, SecretFileError> {
        let identities = read_identities(&self.identities, events)?;
        PrivateText::open(sealed, &identities, self.ask).map_err(|source| SecretFileError::Open {
            path: self.path.clone(),
            source,
        })
    }
}

/// Reads private key files.
pub fn read_identities(
    paths: &[PathBuf],
    events: &Events,
) -> Result<Vec<IdentityFile>, SecretFileError> {
    paths
        .iter()
        .map(|path| {
            warn_if_shared(path, events);
            let content = input::read(path).map_err(SecretFileError::Read)?;
            let name = path.display().to_string();
            Ok(IdentityFile::new(name, Zeroizing::new(content)))
        })
        .collect()
}
