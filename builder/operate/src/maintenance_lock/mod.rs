//! The maintenance lock: only one member at a time is taken out of service, whether by a node's own
//! update (`overlays/updates/update`) or by a deploy.

mod full;
mod held;

pub(crate) use held::{KEY, try_each_member};
pub use held::{MaintenanceLock, MaintenanceLockError};

use crate::api::addresses::MemberAddress;
use crate::api::{ApiError, Endpoint, EtcdClient, Lease};
use crate::progress::unfinished::release_at_end;
use held::{HEARTBEAT_INTERVAL, LOCK_TTL, LOOK};
use imgbuild_base::Events;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

impl MaintenanceLock {
    /// Acquires the lock for `who`. Waits long enough for the lock of a killed process to expire.
    pub fn acquire(
        client: &EtcdClient,
        addresses: &[MemberAddress],
        who: &str,
        events: &Events,
    ) -> Result<Self, MaintenanceLockError> {
        let was_left = full::wait_until_free(client, addresses, events)?;
        match Self::take_by_lease(client, addresses, who, events) {
            // The deploy may be needed to free space, so it must still get a lock.
            Err(MaintenanceLockError::Api(error)) if error.is_no_space() => {
                full::try_acquire(client, addresses, who, was_left)
            }
            taken => taken,
        }
    }

    fn take_by_lease(
        client: &EtcdClient,
        addresses: &[MemberAddress],
        who: &str,
        events: &Events,
    ) -> Result<Self, MaintenanceLockError> {
        let deadline = Instant::now() + LOCK_TTL + HEARTBEAT_INTERVAL;
        let mut told = false;
        loop {
            let holder = match try_each_member(addresses, |at| Self::try_take(client, at, who))? {
                Ok(lease) => return Ok(Self::hold_with_lease(client, addresses, who, lease)),
                Err(holder) => holder,
            };
            if Instant::now() >= deadline {
                return Err(MaintenanceLockError::Taken(holder));
            }
            if !told {
                events.note(format!(
                    "waiting for {holder}, which is changing this cluster"
                ));
                told = true;
            }
            std::thread::sleep(LOOK);
        }
    }

    /// Returns the lock's lease on success, or else the current holder.
    fn try_take(
        client: &EtcdClient,
        at: &Endpoint,
        who: &str,
    ) -> Result<Result<Lease, String>, ApiError> {
        let lease = client.grant_lease(at, LOCK_TTL)?;
        if client.create_key(at, KEY, who, lease)? {
            return Ok(Ok(lease));
        }
        client.revoke_lease(at, lease)?;
        let holder = client.get_prefix(at, KEY)?.into_values().next();
        Ok(Err(holder.unwrap_or_else(|| "another operation".to_owned())))
    }

    fn hold_with_lease(
        client: &EtcdClient,
        addresses: &[MemberAddress],
        who: &str,
        lease: Lease,
    ) -> Self {
        let lease = Arc::new(Mutex::new(Ok(lease)));
        let (end, ended) = channel();
        let keep = {
            let (client, addresses, who) = (client.clone(), addresses.to_vec(), who.to_owned());
            let lease = Arc::clone(&lease);
            move || {
                while ended.recv_timeout(HEARTBEAT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    Self::renew(&client, &addresses, &who, &lease);
                }
                Self::release(&client, &addresses, &lease);
            }
        };
        let interrupted = (client.clone(), addresses.to_vec(), Arc::clone(&lease));
        release_at_end(Some(Box::new(move || {
            let (client, addresses, lease) = interrupted;
            Self::release(&client, &addresses, &lease);
        })));
        Self {
            lease: Some(lease),
            end: Some(end),
            beat: Some(std::thread::spawn(keep)),
        }
    }

    /// Renews the lock. If it has expired, it is acquired again, unless another process holds it.
    fn renew(
        client: &EtcdClient,
        addresses: &[MemberAddress],
        who: &str,
        held: &Mutex<Result<Lease, String>>,
    ) {
        let Ok(lease) = *held.lock().unwrap_or_else(PoisonError::into_inner) else {
            return;
        };
        // A single-member cluster does not respond while it restarts. It renews its leases
        // afterwards.
        if let Ok(false) = try_each_member(addresses, |at| client.keep_alive(at, lease))
            && let Ok(taken) = try_each_member(addresses, |at| Self::try_take(client, at, who))
        {
            *held.lock().unwrap_or_else(PoisonError::into_inner) = taken;
        }
    }

    fn release(
        client: &EtcdClient,
        addresses: &[MemberAddress],
        held: &Mutex<Result<Lease, String>>,
    ) {
        if let Ok(lease) = *held.lock().unwrap_or_else(PoisonError::into_inner) {
            let _ = try_each_member(addresses, |at| client.revoke_lease(at, lease));
        }
    }
}
