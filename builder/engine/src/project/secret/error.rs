//! Errors in reading or creating the cluster secret file.

use crate::output::permissions::quote_operand;
use crate::project::secret::history::HistoryError;
use crate::project::secret::record::SecretRecord;
use imgbuild_base::{Classified, ErrorClass, Failure};
use imgbuild_pki::{OpenSecretError, SecretError, SecretFingerprint};
use std::io;
use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum SecretFileError {
    #[error(transparent)]
    Generate(SecretError),
    #[error("saving the new cluster secret to {}", path.display())]
    Keep { path: PathBuf, source: io::Error },
    #[error("there is no secret {}{}", path.display(), record_suffix(.record.as_ref()))]
    Missing {
        path: PathBuf,
        record: Option<SecretRecord>,
    },
    #[error(
        "the secret {} is missing, but the cluster has been built before: {record}",
        path.display()
    )]
    Lost { path: PathBuf, record: SecretRecord },
    #[error("the secret {} is missing, but the cluster already has one: {record}", path.display())]
    NotCopied { path: PathBuf, record: SecretRecord },
    /// The images may have a later secret, which an outdated checkout cannot tell from an unrelated one.
    #[error(
        "the existing images have a different secret than the lock and {}: {record}",
        path.display()
    )]
    StrayOutput { path: PathBuf, record: SecretRecord },
    #[error(
        "{} is another cluster's secret, with the fingerprint {found}: {record}",
        path.display()
    )]
    Foreign {
        path: PathBuf,
        found: SecretFingerprint,
        record: SecretRecord,
    },
    #[error(transparent)]
    History(#[from] HistoryError),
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

fn record_suffix(record: Option<&SecretRecord>) -> String {
    record.map_or_default(|record| format!(": {record}"))
}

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
                "the first lock or build creates a cluster's secret: copy it from that machine or from a \
                 backup, or pass it with --secret FILE",
            ),
            Self::Lost { path, .. } => Failure::Storage.hint(format!(
                "copy it from a backup to {}, or pass it with --secret FILE. {NEW_SECRET_HINT}",
                quote_operand(path)
            )),
            Self::NotCopied { path, .. } => Failure::Storage.hint(format!(
                "copy it from a colleague or a backup to {}, or pass it with --secret FILE (see \
                 docs/teams.md). {NEW_SECRET_HINT}",
                quote_operand(path)
            )),
            Self::StrayOutput { .. } => Failure::Storage.hint(
                "if the secret was replaced, this checkout is outdated: run `git pull`, and leave the nodes \
                 as they are. If you built the images before you had the cluster's secret, move their \
                 directory away, build again, and write the nodes that have them again",
            ),
            Self::Foreign { record, .. } if record.is_lock() => Failure::Storage.hint(
                "pass the right one with --secret FILE. If it was replaced, get the current lock with `git \
                 pull`. If the lock was made for a different cluster, run `imgbuild secret pin`",
            ),
            Self::Foreign { .. } => Failure::Storage.hint(format!(
                "pass the right one with --secret FILE, or use another directory with --out DIR. {NEW_SECRET_HINT}"
            )),
            Self::History(error) => error.class(),
            Self::Read(_) => Failure::Storage
                .hint("make sure that it is a file you can read, or use another with --secret FILE"),
            Self::Parse { source: SecretError::Newer, .. } => {
                Failure::Other.hint("upgrade imgbuild: a newer version has written the secret")
            }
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

impl SecretFileError {
    /// Whether an encrypted file stayed closed for want of a key or passphrase.
    pub(crate) const fn needs_key(&self) -> bool {
        matches!(self, Self::Open { source, .. } if matches!(source, OpenSecretError::NoIdentity | OpenSecretError::NoPassphrase))
    }
}
