//! The guard of a maintenance lock, whether it is backed by a lease or by a role.

use crate::api::addresses::MemberAddress;
use crate::api::{ApiError, Endpoint, Lease};
use crate::progress::unfinished::release_at_end;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

/// The lock's key. Its value names the holder.
pub(crate) const KEY: &str = "imgbuild/updates/turn";

/// Time until the lock of a killed holder expires.
pub(super) const LOCK_TTL: Duration = Duration::from_mins(1);
/// Interval between the holder's heartbeats.
pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(15);
/// Polling interval while waiting for the lock.
pub(super) const LOOK: Duration = Duration::from_secs(5);

/// Another process is changing the cluster.
#[derive(Debug, thiserror::Error)]
pub enum MaintenanceLockError {
    #[error("{0} is changing this cluster")]
    Taken(String),
    /// The lock expired while this machine was asleep or cut off, and another process took it.
    #[error("the cluster's maintenance lock expired, and {0} holds it now")]
    Lost(String),
    #[error(transparent)]
    Api(#[from] ApiError),
}

/// Releases the lock when dropped.
#[derive(Debug)]
pub struct MaintenanceLock {
    /// The lock's lease, or the new holder if it was lost. `None` for a role-based lock.
    pub(super) lease: Option<Arc<Mutex<Result<Lease, String>>>>,
    pub(super) end: Option<Sender<()>>,
    pub(super) beat: Option<JoinHandle<()>>,
}

impl MaintenanceLock {
    /// Fails if another process has taken over the lock.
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
            // The heartbeat thread returns no result.
            let _ = beat.join();
        }
        release_at_end(None);
    }
}

/// Tries each member in turn, and returns the first success or the last error.
pub(crate) fn try_each_member<T>(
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
