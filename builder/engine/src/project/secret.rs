//! The cluster's secret: read from its file, decrypted where it is encrypted, or made with it.
//!
//! A secret is made once in a cluster's life. Where anything knows that there was one (a
//! [`SecretRecord`]), a build without it, or with another, ends before it writes: what it would make is
//! another cluster.

use crate::output::permissions::{warn_if_shared, word};
use crate::output::put_new_file;
use crate::project::secret_record::{RecordedIdentity, SecretRecord};
use imgbuild_base::{Bounded, ByteSize, Classified, ErrorClass, Events, Failure};
use imgbuild_pki::{
    AskPassphrase, Certificate, ClusterSecret, IdentityFile, OpenSecretError, PrivateText,
    SecretError, SecretFingerprint, is_sealed,
};
use std::fmt;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use zeroize::Zeroizing;

/// Where a secret is, and with what it is opened.
#[derive(Clone, Debug, Default)]
pub struct SecretOptions {
    /// Its file; next to the recipe when nothing is said.
    pub file: Option<PathBuf>,
    /// Files with private keys of age or ssh, for a secret that is encrypted.
    pub identities: Vec<PathBuf>,
    /// The prompt for passphrases, if any.
    pub ask: Option<AskPassphrase>,
}

/// The file of a cluster's secret.
#[derive(Clone)]
pub struct SecretFile {
    path: PathBuf,
    identities: Vec<PathBuf>,
    ask: AskPassphrase,
    /// The secret, once it was read: a passphrase is asked for once.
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
    /// The file cannot be read; the error names it.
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

/// More than any secret has, encrypted for a hundred keys.
const LARGEST: ByteSize = ByteSize::mib(1);

/// What `--new-secret` would do.
const LOSS: &str = "to create a new cluster instead, pass --new-secret: it replaces the existing \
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
                "copy it from a backup to {}, or pass it with --secret FILE. {LOSS}",
                word(path)
            )),
            Self::Foreign { record, .. } if record.is_lock() => Failure::Storage.hint(
                "pass the right one with --secret FILE; if this is the right one, record it in the \
                 lock with `imgbuild secret pin`",
            ),
            Self::Foreign { .. } => Failure::Storage.hint(format!(
                "pass the right one with --secret FILE, or use another directory with --out DIR. {LOSS}"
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
    /// The file that `options` name, or else `default`.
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

    /// Reads the secret, which must be there. `record` knows the cluster, if anything does: a
    /// secret that is another's is warned of.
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

    /// Reads the secret, or makes it when the file is not there: the one moment at which anything
    /// random happens. Says whether it is new. Where `record` knows another, that is an error.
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
            // Another build made one at the same moment: that one it is.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Ok((self.parse(events)?, false))
            }
            Err(source) => Err(SecretFileError::Keep {
                path: self.path.clone(),
                source,
            }),
        }
    }

    /// Whether the file is there. A link that leads nowhere is an error: what it leads to may be
    /// on a disk that is not mounted.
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

    /// Where nothing but the CA's certificate is known: it must be the one that this secret gives.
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

    /// Reads the file as it is, encrypted or not.
    fn bytes(&self, events: &Events) -> Result<Zeroizing<Vec<u8>>, SecretFileError> {
        // Room for it from the start: a vector that grows leaves copies behind.
        let mut bytes = Zeroizing::new(Vec::with_capacity(64 << 10));
        let file = fs_err::File::open(&self.path).map_err(SecretFileError::Read)?;
        let mut file = Bounded::new(file, LARGEST, self.path.display().to_string());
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
        let parsed = match is_sealed(&bytes) {
            true => {
                let opened = self.open(&bytes, events)?;
                ClusterSecret::parse(opened.expose())
            }
            false => match std::str::from_utf8(&bytes) {
                Ok(text) => ClusterSecret::parse(text),
                Err(_) => Err(SecretError::NoText),
            },
        };
        let secret = parsed.map_err(|source| SecretFileError::Parse {
            path: self.path.clone(),
            source,
        })?;
        Ok(self.read.get_or_init(|| secret).clone())
    }

    /// Decrypts `sealed` with the keys that open this file.
    pub fn open(&self, sealed: &[u8], events: &Events) -> Result<PrivateText, SecretFileError> {
        let identities = identities(&self.identities, events)?;
        PrivateText::open(sealed, &identities, self.ask).map_err(|source| SecretFileError::Open {
            path: self.path.clone(),
            source,
        })
    }
}

/// Reads files with private keys.
pub fn identities(
    paths: &[PathBuf],
    events: &Events,
) -> Result<Vec<IdentityFile>, SecretFileError> {
    let files = paths.iter().map(|path| {
        warn_if_shared(path, events);
        let content = fs_err::read(path).map_err(SecretFileError::Read)?;
        let name = path.display().to_string();
        Ok(IdentityFile::new(name, Zeroizing::new(content)))
    });
    files.collect()
}
