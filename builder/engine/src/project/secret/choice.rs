//! Decides which secret a recipe's lock records, and which record a build must match.

use crate::lock::Lock;
use crate::project::Project;
use crate::project::secret::record::SecretRecord;
use crate::project::secret::{SecretFile, SecretFileError, SecretOptions};
use imgbuild_base::Events;
use imgbuild_pki::{ClusterSecret, SecretFingerprint};
use std::path::{Path, PathBuf};

/// The secret of a recipe that is locked for the first time.
#[derive(Debug)]
pub struct FirstSecret {
    pub fingerprint: SecretFingerprint,
    /// The file, if it was just created.
    pub created: Option<PathBuf>,
}

impl FirstSecret {
    /// Reads the secret, or creates it if the cluster has never had one. Returns `None` with a
    /// warning if it cannot be identified, since a lock is useful without it.
    pub fn find_or_create(
        project: &Project,
        options: &SecretOptions,
        events: &Events,
    ) -> Option<Self> {
        let file = SecretFile::new(options, project.secret_path());
        let found = Self::identify(project, &file, events);
        if let Err(error) = &found {
            events.warn(format!(
                "the lock does not record the cluster's secret ({error}), so a second checkout could \
                 build a different cluster: once you can read it, run `imgbuild secret pin NAME`"
            ));
        }
        found.ok()
    }

    fn identify(
        project: &Project,
        file: &SecretFile,
        events: &Events,
    ) -> Result<Self, SecretFileError> {
        let earlier = SecretRecord::from_output(&project.out_path())
            .or_else(|| SecretRecord::from_release(&project.release_path()));
        let recorded = earlier.as_ref().and_then(SecretRecord::fingerprint);
        let (secret, is_new) = match (file.exists()?, recorded) {
            (false, Some(fingerprint)) => {
                return Ok(Self {
                    fingerprint,
                    created: None,
                });
            }
            (false, None) if earlier.is_none() => file.create_for_lock(events)?,
            _ => (file.read(None, events)?, false),
        };
        file.keep_out_of_git(events);
        Ok(Self {
            fingerprint: secret.fingerprint(),
            created: is_new.then(|| file.path().to_owned()),
        })
    }
}

/// Returns a record of the secret that `file` must contain.
pub(crate) fn find_record(
    project: &Project,
    lock: &Lock,
    out: &Path,
    file: &SecretFile,
) -> Option<SecretRecord> {
    // A lock that created its own secret does not overrule `--secret`, which scripts pass only to
    // the build.
    let is_overruled = |record: &SecretRecord| {
        let default = SecretFile::new(&SecretOptions::default(), project.secret_path());
        record.is_lock()
            && file.path() != default.path()
            && default.fingerprint_if_created_by_lock() == record.fingerprint()
    };
    // An old release may belong to a different cluster, so consult it only if the secret is missing.
    let release = || SecretRecord::from_release(&project.release_path());
    SecretRecord::from_output_or_lock(out, project, lock)
        .filter(|record| !is_overruled(record))
        .or_else(|| (!file.path().exists()).then(release).flatten())
}

/// Warns if a build uses a different secret than the lock records, so that other checkouts would
/// not build the same cluster, or if the secret's file is not enough as a backup.
pub(crate) fn compare_with_lock(
    project: &Project,
    lock: &Lock,
    file: &SecretFile,
    secret: &ClusterSecret,
    events: &Events,
) {
    let found = secret.fingerprint();
    let record = SecretRecord::from_lock(project, lock);
    if let Some(record) = record.filter(|record| record.fingerprint() != Some(found)) {
        events.warn(format!(
            "{} has the fingerprint {found}, but {record}: if the secret was replaced, get the current \
             lock with `git pull`. If it is that of a new cluster, run `imgbuild secret pin NAME` and \
             commit the lock",
            file.path().display()
        ));
    }
    if file.lacks_former(secret) {
        let command = match file.is_encrypted() {
            Ok(true) => "secret encrypt NAME --recipient FILE",
            _ => "secret pin NAME",
        };
        events.warn(format!(
            "only the lock contains the former secrets, which services' passwords depend on: add them to \
             {} with `imgbuild {command}`",
            file.path().display()
        ));
    }
}
