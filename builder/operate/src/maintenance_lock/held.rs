//! A maintenance lock that is held, however it was acquired.

use crate::addresses::MemberAddress;
use crate::api::{ApiError, Endpoint, Lease};
use crate::unfinished::release_at_end;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

/// The key whose value is the holder.
pub(crate) const KEY: &str = "imgbuild/updates/turn";

/// How long the lock of a holder that was killed lasts.
pub(super) const LIVES: Duration = Duration::from_secs(60);
/// How often the holder renews it.
pub(super) const BEAT: Duration = Duration::from_secs(15);
/// How often others look whether it is free.
pub(super) const LOOK: Duration = Duration::from_secs(5);

/// Another process is changing the cluster.
#[derive(Debug, thiserror::Error)]
pub enum MaintenanceLockError {
    #[error("{0} is changing this cluster")]
    Taken(String),
    /// This machine slept, or reached no member for too long, and another process took the lock.
    #[error("the cluster's maintenance lock expired, and {0} holds it now")]
    Lost(String),
    #[error(transparent)]
    Api(#[from] ApiError),
}

/// Released when it is dropped.
#[derive(Debug)]
pub struct MaintenanceLock {
    /// The lease of the lock, or who has taken it over after that had expired; nothing while there is no
    /// space for leases.
    pub(super) lease: Option<Arc<Mutex<Result<Lease, String>>>>,
    pub(super) end: Option<Sender<()>>,
    pub(super) beat: Option<JoinHandle<()>>,
}

impl MaintenanceLock {
    /// Fails if another process holds it meanwhile.
    pub(crate) fn check(&self) -> Result<(), MaintenanceLockError> {
        let Some(lease) = &self.lease else {
            return Ok(());
        };
        match &*lease.lock().unwrap_or_else(PoisonError::into_inner) {
            Ok(_) => Ok(()),
            Err(holder) => Err(MaintenanceLockError::Lost(holder.clone())),
        }
    }
}

impl Drop for MaintenanceLock {
    fn drop(&mut self) {
        self.end = None;
        if let Some(beat) = self.beat.take() {
            // It has nothing to say.
            let _ = beat.join();
        }
        release_at_end(None);
    }
}

/// The answer of the first member that gives one, or the last refusal.
pub(crate) fn first<T>(
    addresses: &[MemberAddress],
    ask: impl Fn(&Endpoint) -> Result<T, ApiError>,
) -> Result<T, ApiError> {
    let (last, others) = match addresses.split_last() {
        Some(split) => split,
        None => return Err(ApiError::Nobody),
    };
    for address in others {
        if let Ok(answer) = ask(&address.endpoint) {
            return Ok(answer);
        }
    }
    ask(&last.endpoint)
}
