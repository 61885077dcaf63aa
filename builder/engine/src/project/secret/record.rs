//! Finds out which secret a cluster was built with, from its output directory, a release or the
//! lock.

use crate::lock::Lock;
use crate::project::Project;
use imgbuild_base::input;
use imgbuild_pki::{Certificate, SecretFingerprint};
use serde::Deserialize;
use std::fmt;
use std::path::{Path, PathBuf};

/// A record of a cluster's secret or CA, and the file that it came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretRecord {
    pub file: PathBuf,
    pub knows: RecordedIdentity,
    /// The fingerprint in the lock, if the record is from elsewhere.
    pub(crate) locked: Option<SecretFingerprint>,
}

/// Data that identifies a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordedIdentity {
    /// The secret's fingerprint.
    Secret(SecretFingerprint),
    /// The certificate of the CA derived from the secret.
    Authority(Box<Certificate>),
}

impl RecordedIdentity {
    /// Whether this is a different cluster's CA with the same name as `authority`.
    pub(crate) fn is_different_ca_named_like(&self, authority: &Certificate) -> bool {
        matches!(self, Self::Authority(known) if known.is_namesake_of(authority))
    }
}

impl fmt::Display for SecretRecord {
    /// Describes the expected secret and the file that records it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file.display();
        match &self.knows {
            RecordedIdentity::Secret(fingerprint) => {
                write!(f, "{file} records the fingerprint {fingerprint}")
            }
            RecordedIdentity::Authority(certificate) => write!(
                f,
                "{file}, the CA derived from it, has the SHA-256 fingerprint {}",
                certificate.fingerprint()
            ),
        }
    }
}

/// The fingerprint field of `build.json` and of a release's `manifest.json`.
#[derive(Deserialize)]
struct RecordedFingerprint {
    secret_fingerprint: Option<String>,
}

impl SecretRecord {
    /// Reads the record from an output directory's build description, or else from the CA in its
    /// admin bundle.
    pub fn from_output(dir: &Path) -> Option<Self> {
        Self::read_from_json(dir, crate::output::DESCRIPTION).or_else(|| {
            let file = dir.join("admin/ca.crt");
            let text = input::read_to_string(&file).ok()?;
            let certificate = Certificate::parse(&text).ok()?;
            Some(Self {
                file,
                knows: RecordedIdentity::Authority(Box::new(certificate)),
                locked: None,
            })
        })
    }

    /// Reads the record from a release. Only releases with per-node images have one.
    pub fn from_release(dir: &Path) -> Option<Self> {
        Self::read_from_json(dir, "manifest.json")
    }

    /// Reads the record from a lock, if it has one.
    pub fn from_lock(project: &Project, lock: &Lock) -> Option<Self> {
        Some(Self {
            file: project.lock_path().ok()?,
            knows: RecordedIdentity::Secret(lock.secret.as_ref()?.parse().ok()?),
            locked: None,
        })
    }

    /// Reads the record from the output directory, or else from the lock.
    pub fn from_output_or_lock(out: &Path, project: &Project, lock: &Lock) -> Option<Self> {
        let of_lock = Self::from_lock(project, lock);
        match Self::from_output(out) {
            Some(record) => Some(Self {
                locked: of_lock.and_then(|it| it.fingerprint()),
                ..record
            }),
            None => of_lock,
        }
    }

    pub(crate) const fn fingerprint(&self) -> Option<SecretFingerprint> {
        match &self.knows {
            RecordedIdentity::Secret(fingerprint) => Some(*fingerprint),
            RecordedIdentity::Authority(_) => None,
        }
    }

    pub(crate) fn is_lock(&self) -> bool {
        self.file.extension().is_some_and(|kind| kind == "lock")
    }

    fn read_from_json(dir: &Path, name: &str) -> Option<Self> {
        let file = dir.join(name);
        let text = input::read(&file).ok()?;
        let described: RecordedFingerprint = serde_json::from_slice(&text).ok()?;
        let fingerprint = described.secret_fingerprint?.parse().ok()?;
        Some(Self {
            file,
            knows: RecordedIdentity::Secret(fingerprint),
            locked: None,
        })
    }
}
