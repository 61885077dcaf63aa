//! Reads, decrypts and creates the cluster secret file.
//!
//! A secret is created once in a cluster's lifetime. If a [`SecretRecord`] shows that one existed,
//! a build with a missing or different secret fails before writing anything, because it would
//! produce a different cluster.

use crate::output::permissions::{warn_if_shared, word};
use crate::output::put_new_file;
use crate::project::secret_record::{RecordedIdentity, SecretRecord};
use imgbuild_base::{AnyError, Bounded, ByteSize, Classified, ErrorClass, Events, Failure};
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
    /// Cached after the first read, so that the passphrase is requested only once.
    read: Arc<OnceLock<ClusterSecret>>,
}

impl fmt::Debug for SecretFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SecretFile").field(&self.path).finish()
    }
}

#[derive(Debug, thiserror::Error)]
pub enum SecretFileError {
    #[error(transparent)]
    Generate(SecretError),
    #[error("saving the new cluster secret to {}", path.display())]
    Keep { path: PathBuf, source: io::Error },
    #[error("there is no secret {}{}", path.display(), expected(.record.as_ref()))]
    Missing {
        path: PathBuf,
        record: Option<SecretRecord>,
    },
    #[error(
        "the secret {} is missing, but the cluster has been built before: {record}",
        path.display()
    )]
    Lost { path: PathBuf, record: SecretRecord },
    #[error(
        "{} is another cluster's secret, with the fingerprint {found}: {record}",
        path.display()
    )]
    Foreign {
        path: PathBuf,
        found: SecretFingerprint,
        record: SecretRecord,
    },
    /// The file cannot be read. The error includes its path.
    #[error(transparent)]
    Read(io::Error),
    #[error("reading the secret {}", path.display())]
    Parse { path: PathBuf, source: SecretError },
    #[error("opening the secret {}", path.display())]
    Open {
        path: PathBuf,
        source: OpenSecretError,
    },
}

fn expected(record: Option<&SecretRecord>) -> String {
    record.map_or_else(String::new, |record| format!(": {record}"))
}

/// Size limit for a secret file, large enough for a secret encrypted to a hundred keys.
const MAX_FILE_SIZE: ByteSize = ByteSize::mib(1);

/// Hint that explains the effect of `--new-secret`.
const NEW_SECRET_HINT: &str = "to create a new cluster instead, pass --new-secret: it replaces the existing \
                    images, certificates and admin bundle, and running nodes will not trust the new \
                    certificates";

impl Classified for SecretFileError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Generate(_) => Failure::Other.into(),
            Self::Keep { .. } => Failure::Storage.hint("pass a writable file with --secret FILE"),
            Self::Missing { .. } => Failure::Storage.hint(
                "the first build creates a cluster's secret: copy it from that machine or from a \
                 backup, or pass it with --secret FILE",
            ),
            Self::Lost { path, .. } => Failure::Storage.hint(format!(
                "copy it from a backup to {}, or pass it with --secret FILE. {NEW_SECRET_HINT}",
                word(path)
            )),
            Self::Foreign { record, .. } if record.is_lock() => Failure::Storage.hint(
                "pass the right one with --secret FILE; if this is the right one, record it in the \
                 lock with `imgbuild secret pin`",
            ),
            Self::Foreign { .. } => Failure::Storage.hint(format!(
                "pass the right one with --secret FILE, or use another directory with --out DIR. {NEW_SECRET_HINT}"
            )),
            Self::Read(_) => Failure::Storage
                .hint("make sure that it is a file you can read, or use another with --secret FILE"),
            Self::Parse { .. }
            | Self::Open {
                source: OpenSecretError::Damaged,
                ..
            } => Failure::Other.hint(
                "copy the file from a backup, or restore it from its parts with `imgbuild secret \
                 join`; without it the cluster's certificates cannot be renewed",
            ),
            Self::Open {
                source: OpenSecretError::NoPassphrase | OpenSecretError::WrongPassphrase,
                ..
            } => Failure::Other.hint("run this in a terminal, or set IMGBUILD_SECRET_PASSPHRASE"),
            Self::Open { .. } => Failure::Other.hint(
                "pass the age or ssh private key that decrypts it with --identity FILE, or in \
                 IMGBUILD_IDENTITY",
            ),
        }
    }
}

impl SecretFile {
    /// Uses the path in `options`, falling back to `default`.
    pub fn new(options: &SecretOptions, default: PathBuf) -> Self {
        Self {
            path: options.file.clone().unwrap_or(default),
            identities: options.identities.clone(),
            ask: options.ask.unwrap_or(|_| None),
            read: Arc::default(),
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
        if !self.is_there()? {
            return Err(SecretFileError::Missing {
                path: self.path.clone(),
                record,
            });
        }
        let secret = self.parse(events)?;
        if let Some(record) = record
            && let Some(error) = self.foreign(&secret, record)
        {
            events.warn(error.to_string());
        }
        Ok(secret)
    }

    /// Reads the secret, or generates it if the file does not exist, and returns whether it is new.
    /// This is the only use of randomness in a build. Fails if `record` refers to a different
    /// secret.
    pub fn read_or_make(
        &self,
        record: Option<SecretRecord>,
        events: &Events,
    ) -> Result<(ClusterSecret, bool), SecretFileError> {
        if self.is_there()? {
            let secret = self.parse(events)?;
            return match record.and_then(|record| self.foreign(&secret, record)) {
                Some(error) => Err(error),
                None => Ok((secret, false)),
            };
        }
        if let Some(record) = record {
            return Err(SecretFileError::Lost {
                path: self.path.clone(),
                record,
            });
        }
        let secret = ClusterSecret::generate().map_err(SecretFileError::Generate)?;
        match put_new_file(&self.path, secret.to_text().expose().as_bytes(), 0o600) {
            Ok(()) => Ok((secret, true)),
            // A concurrent build created the secret first, so use that one.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Ok((self.parse(events)?, false))
            }
            Err(source) => Err(SecretFileError::Keep {
                path: self.path.clone(),
                source,
            }),
        }
    }

    /// Whether the file exists. A dangling symlink is an error, since its target may be on an
    /// unmounted disk.
    fn is_there(&self) -> Result<bool, SecretFileError> {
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
            Some(record) if record.knows.is_namesake_of(authority) => {
                Err(SecretFileError::Foreign {
                    path: self.path.clone(),
                    found: secret.fingerprint(),
                    record,
                })
            }
            _ => Ok(()),
        }
    }

    fn foreign(&self, secret: &ClusterSecret, record: SecretRecord) -> Option<SecretFileError> {
        let found = secret.fingerprint();
        match record.knows {
            RecordedIdentity::Secret(known) if known != found => Some(SecretFileError::Foreign {
                path: self.path.clone(),
                found,
                record,
            }),
            _ => None,
        }
    }

    pub fn is_encrypted(&self) -> Result<bool, SecretFileError> {
        Ok(is_sealed(&self.bytes(&Events::none())?))
    }

    /// Reads the raw file without decrypting it.
    fn bytes(&self, events: &Events) -> Result<Zeroizing<Vec<u8>>, SecretFileError> {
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

    fn parse(&self, events: &Events) -> Result<ClusterSecret, SecretFileError> {
        if let Some(secret) = self.read.get() {
            return Ok(secret.clone());
        }
        let bytes = self.bytes(events)?;
        let parsed = if is_sealed(&bytes) {
            let opened = self.open(&bytes, events)?;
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
            let identities = identities(&self.identities, events)?;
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
    pub fn open(&self, sealed: &[u8], events: &Events) -> Result<PrivateText, SecretFileError> {
        let identities = identities(&self.identities, events)?;
        PrivateText::open(sealed, &identities, self.ask).map_err(|source| SecretFileError::Open {
            path: self.path.clone(),
            source,
        })
    }
}

/// Reads private key files.
pub fn identities(
    paths: &[PathBuf],
    events: &Events,
) -> Result<Vec<IdentityFile>, SecretFileError> {
    paths
        .iter()
        .map(|path| {
            warn_if_shared(path, events);
            let content = fs_err::read(path).map_err(SecretFileError::Read)?;
            let name = path.display().to_string();
            Ok(IdentityFile::new(name, Zeroizing::new(content)))
        })
        .collect()
}
