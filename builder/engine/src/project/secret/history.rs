//! Compares a secret and its predecessors with a lock.
//!
//! The secret's file decides every value. The lock only has to keep up with it, so one that does not is
//! refused, and can be brought forward again.

use crate::lock::Lock;
use crate::project::ProjectError;
use imgbuild_base::{Classified, ErrorClass, Failure, input};
use imgbuild_cluster::KeyGenerations;
use imgbuild_pki::{ClusterSecret, FormerSecret, KeptKey};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zeroize::Zeroizing;

/// The remedy for every lock that is behind its cluster.
pub const OLD_LOCK_HINT: &str = "get the current lock with `git pull`, or from git's history. If it is lost, \
    take the keys from the running nodes: `imgbuild deploy NAME --keep-ids`";

/// The number of digits of its fingerprint in the file name of a former secret.
const NAME_DIGITS: usize = 8;

/// A secret and a lock do not fit together. The path is that of the secret.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    #[error("the secret in {} was replaced by a new one", .0.display())]
    Replaced(PathBuf),
    #[error("the lock is behind {}: it is from before the secret was replaced", .0.display())]
    OldLock(PathBuf),
    #[error(
        "{} was made from an outdated lock: this one has later keys of the former secret",
        .0.display()
    )]
    Diverged(PathBuf),
    #[error("{} lacks the former secrets that the lock lists", .0.display())]
    Incomplete(PathBuf),
    #[error(
        "{} has replaced {}, but neither that file nor the lock records it",
        path.display(),
        former.display()
    )]
    Unrecorded { path: PathBuf, former: PathBuf },
    #[error("the lock's `former_secrets` are damaged")]
    DamagedLock,
    #[error("the secret depends on the lock, which cannot be read")]
    UnreadableLock(#[source] Arc<ProjectError>),
}

impl Classified for HistoryError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Replaced(_) | Self::Incomplete(_) => Failure::Storage.hint(
                "run `git pull`, or copy the new file from the checkout in which `imgbuild secret replace` \
                 was run",
            ),
            Self::OldLock(_) => Failure::Lock.hint(OLD_LOCK_HINT),
            Self::Diverged(_) => Failure::Lock.hint(
                "no node has the new secret yet. Put the former file back, and run `imgbuild secret \
                 replace NAME` again",
            ),
            Self::Unrecorded { .. } => Failure::Lock.hint(
                "get the current lock with `git pull`, or from git's history: version 0.4.0 kept former \
                 secrets only there. If this is a new cluster, move the former file away",
            ),
            Self::DamagedLock => Failure::Verify.hint("restore the lock from git or a backup"),
            Self::UnreadableLock(error) => error.class(),
        }
    }
}

/// Returns the file in which a replaced secret is kept: next to the secret, behind any link.
pub fn locate_former(path: &Path, fingerprint: &str) -> PathBuf {
    follow_link(path).with_extension(format!("{fingerprint:.NAME_DIGITS$}.secret"))
}

fn follow_link(path: &Path) -> PathBuf {
    let target = path.is_symlink().then(|| fs_err::canonicalize(path).ok());
    target.flatten().unwrap_or_else(|| path.to_owned())
}

/// Returns a file that shows that `secret` has replaced a different one.
fn find_former_file(secret: &ClusterSecret, path: &Path) -> Option<PathBuf> {
    let own = locate_former(path, &secret.fingerprint().to_string());
    let dir = Path::new(".").join(own.with_file_name(""));
    let mut files = fs_err::read_dir(dir).ok()?.flatten();
    files.find_map(|file| {
        let file = own.with_file_name(file.file_name());
        let digits = Path::new(file.file_stem()?).extension()?.to_str()?;
        let is_fingerprint =
            digits.len() == NAME_DIGITS && digits.bytes().all(|it| it.is_ascii_hexdigit());
        let has_former_name = is_fingerprint && file != own && file == locate_former(path, digits);
        (has_former_name && has_fingerprint(&file, digits)).then_some(file)
    })
}

/// Whether the `digits` in a file's name are from its fingerprint, and not the date or number of a copy.
fn has_fingerprint(file: &Path, digits: &str) -> bool {
    let text = input::read_to_string(file).map(Zeroizing::new).ok();
    match text.and_then(|text| ClusterSecret::parse(&text).ok()) {
        Some(secret) => secret.fingerprint().to_string().starts_with(digits),
        // It is encrypted.
        None => !digits.bytes().all(|digit| digit.is_ascii_digit()),
    }
}

/// Returns the secret that was read from `path` with all of its former secrets, whether or not `lock` is
/// current.
pub fn complete_secret(
    secret: ClusterSecret,
    path: &Path,
    lock: Option<&Lock>,
) -> Result<ClusterSecret, HistoryError> {
    let locked = lock.map_or(&[][..], |lock| &lock.former_secrets);
    let mut former = secret.list_former();
    for own in &mut former {
        // Owners delete this from the lock when they reset their firmware.
        let entry = locked.iter().find(|it| it.fingerprint == own.fingerprint);
        if entry.is_some_and(|it| !it.keeps.contains(&KeptKey::PlatformKey)) {
            own.keeps.retain(|key| *key != KeptKey::PlatformKey);
        }
    }
    if former.is_empty() {
        // Version 0.4.0 kept them only in the lock. An unrelated secret, as with `--new-secret`, has none.
        let found = secret.fingerprint().to_string();
        let count = match locked.iter().position(|it| it.fingerprint == found) {
            Some(count) => count,
            None if !locked.is_empty() && lock.is_some_and(|it| is_pinned(&secret, it)) => {
                locked.len()
            }
            None => match find_former_file(&secret, path) {
                Some(former) => {
                    let path = path.to_owned();
                    return Err(HistoryError::Unrecorded { path, former });
                }
                None => 0,
            },
        };
        former = locked[..count].to_vec();
    }
    if !former.iter().all(FormerSecret::has_secret) {
        return Err(HistoryError::Incomplete(path.to_owned()));
    }
    secret.with_former(&former).ok_or(HistoryError::DamagedLock)
}

pub fn is_pinned(secret: &ClusterSecret, lock: &Lock) -> bool {
    lock.secret == Some(secret.fingerprint().to_string())
}

/// Whether the lock records a secret that is neither this nor one of its predecessors.
pub fn is_unrelated(secret: &ClusterSecret, lock: &Lock) -> bool {
    lock.secret.is_some() && !secret.history().any(|it| is_pinned(it, lock))
}

pub fn check_not_replaced(
    secret: &ClusterSecret,
    path: &Path,
    lock: &Lock,
) -> Result<(), HistoryError> {
    let found = secret.fingerprint().to_string();
    if lock.former_secrets.iter().any(|it| it.fingerprint == found) {
        return Err(HistoryError::Replaced(path.to_owned()));
    }
    Ok(())
}

/// Fails if the secret was replaced, or the lock has moved on with the secret's predecessor.
pub fn check_secret(secret: &ClusterSecret, path: &Path, lock: &Lock) -> Result<(), HistoryError> {
    check_not_replaced(secret, path, lock)?;
    let has_diverged = |(former, keeps): (&ClusterSecret, &[KeptKey])| {
        let kept = KeyGenerations::from_kept(keeps);
        // A signing key is kept only if it is derived.
        let keys = KeyGenerations {
            boot: kept.boot,
            ..lock.keys()
        };
        is_pinned(former, lock) && kept.find_lag(keys).is_some()
    };
    if secret.former().is_some_and(has_diverged) {
        return Err(HistoryError::Diverged(path.to_owned()));
    }
    Ok(())
}

/// Fails if the secret or the lock is behind the other.
pub fn check_current(secret: &ClusterSecret, path: &Path, lock: &Lock) -> Result<(), HistoryError> {
    check_secret(secret, path, lock)?;
    let has_replaced = secret.former().is_some() && !is_unrelated(secret, lock);
    if has_replaced && record_secret(secret, lock.clone()) != *lock {
        return Err(HistoryError::OldLock(path.to_owned()));
    }
    Ok(())
}

/// Returns `lock` with this secret and the list of its predecessors, and at least at the first stage of
/// the last replacement.
pub fn record_secret(secret: &ClusterSecret, mut lock: Lock) -> Lock {
    let keep_entry = |own: FormerSecret| {
        let mut locked = lock.former_secrets.iter();
        let entry = locked.find(|it| it.fingerprint == own.fingerprint).cloned();
        entry.unwrap_or_else(|| own.without_secret())
    };
    lock.former_secrets = secret.list_former().into_iter().map(keep_entry).collect();
    lock.secret = Some(secret.fingerprint().to_string());
    let Some((_, keeps)) = secret.former() else {
        return lock;
    };
    let begun = KeyGenerations::from_kept(keeps).with_new_leaves();
    let keys = lock.keys().catch_up(begun.next_authority());
    lock.with_keys(keys)
}
