//! Finds out which secret a cluster was built with, from its output directory, a release or the
//! lock.

use crate::lock::Lock;
use crate::project::Project;
use imgbuild_pki::{Certificate, SecretFingerprint};
use serde::Deserialize;
use std::fmt;
use std::path::{Path, PathBuf};

/// Something that knows a cluster's secret, or its CA.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretRecord {
    pub file: PathBuf,
    pub knows: RecordedIdentity,
}

/// What is known of a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordedIdentity {
    /// The secret itself, by its fingerprint.
    Secret(SecretFingerprint),
    /// The CA that was derived from it, by its certificate.
    Authority(Box<Certificate>),
}

impl RecordedIdentity {
    /// Whether it is an authority with the name of this one, but of another cluster.
    pub(crate) fn is_namesake_of(&self, authority: &Certificate) -> bool {
        matches!(self, Self::Authority(known) if known.is_namesake_of(authority))
    }
}

impl fmt::Display for SecretRecord {
    /// Says which secret is expected, and who says so.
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

/// The part of `build.json` and of a release's `manifest.json` that tells.
#[derive(Deserialize)]
struct RecordedFingerprint {
    secret_fingerprint: Option<String>,
}

impl SecretRecord {
    /// What an output directory knows: its description, or the CA in the admin bundle.
    pub fn of_output(dir: &Path) -> Option<Self> {
        Self::described(dir, crate::output::DESCRIPTION).or_else(|| {
            let file = dir.join("admin/ca.crt");
            let text = fs_err::read_to_string(&file).ok()?;
            let certificate = Certificate::parse(&text).ok()?;
            Some(Self {
                file,
                knows: RecordedIdentity::Authority(Box::new(certificate)),
            })
        })
    }

    /// What a release with nodes' own images knows; others know nothing.
    pub fn of_release(dir: &Path) -> Option<Self> {
        Self::described(dir, "manifest.json")
    }

    /// What a recipe's lock knows, if `imgbuild secret pin` was called.
    pub fn of_lock(project: &Project, lock: &Lock) -> Option<Self> {
        Some(Self {
            file: project.lock_path().ok()?,
            knows: RecordedIdentity::Secret(lock.secret.as_ref()?.parse().ok()?),
        })
    }

    pub(crate) fn is_lock(&self) -> bool {
        self.file.extension().is_some_and(|kind| kind == "lock")
    }

    fn described(dir: &Path, name: &str) -> Option<Self> {
        let file = dir.join(name);
        let text = fs_err::read(&file).ok()?;
        let described: RecordedFingerprint = serde_json::from_slice(&text).ok()?;
        let fingerprint = described.secret_fingerprint?.parse().ok()?;
        Some(Self {
            file,
            knows: RecordedIdentity::Secret(fingerprint),
        })
    }
}
