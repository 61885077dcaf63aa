//! The maintenance lock for a cluster whose database is full. etcd then rejects keys and leases but
//! still creates roles, so the process that creates a certain role holds the lock.
//!
//! The role has one permission. Its key identifies the holder, and its type flips with every
//! heartbeat, so a lock that stops changing belongs to a killed process. Nodes never update
//! themselves while an alarm is active.

use super::held::{
    HEARTBEAT_INTERVAL, KEY, LOCK_TTL, LOOK, MaintenanceLock, MaintenanceLockError, try_each_member,
};
use crate::api::addresses::MemberAddress;
use crate::api::{ApiError, EtcdClient, KeyAccess};
use imgbuild_base::Events;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// Waits until the role lock is free. Removes a stale one, and returns whether it did.
pub(super) fn wait_until_free(
    client: &EtcdClient,
    addresses: &[MemberAddress],
    events: &Events,
) -> Result<bool, MaintenanceLockError> {
    let look = || try_each_member(addresses, |at| client.role_permissions(at, KEY));
    let Some(before) = look()? else {
        return Ok(false);
    };
    let name = holder_name(&before);
    events.note(format!(
        "waiting for {name}, which is changing this cluster"
    ));
    let since = Instant::now();
    while since.elapsed() < LOCK_TTL {
        std::thread::sleep(LOOK);
        match look()? {
            None => return Ok(false),
            Some(now) if now != before => return Err(MaintenanceLockError::Taken(name)),
            Some(_) => {}
        }
    }
    try_each_member(addresses, |at| client.delete_role(at, KEY))?;
    Ok(true)
}

/// Extracts the holder's name from the role's permission.
fn holder_name(permissions: &[(String, KeyAccess)]) -> String {
    permissions
        .first()
        .and_then(|(key, _)| key.rsplit_once(' '))
        .map_or("another operation", |(who, _)| who)
        .to_owned()
}

/// Acquires the lock for `who` if it is free. `was_left` means that a stale lock was just removed:
/// another process may have seen it too, and could remove ours by mistake.
pub(super) fn try_acquire(
    client: &EtcdClient,
    addresses: &[MemberAddress],
    who: &str,
    was_left: bool,
) -> Result<MaintenanceLock, MaintenanceLockError> {
    // A lease-based lock may date from before the database filled up.
    let leased = try_each_member(addresses, |at| client.get_prefix(at, KEY))?;
    if let Some(holder) = leased.into_values().next() {
        return Err(MaintenanceLockError::Taken(holder));
    }
    let taken = || MaintenanceLockError::Taken("another imgbuild deploy".to_owned());
    if !try_each_member(addresses, |at| client.create_role(at, KEY))? {
        return Err(taken());
    }
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let nanoseconds = now.map_or(0, |now| now.as_nanos());
    let own = format!("{who} {}-{nanoseconds}", std::process::id());
    let lock = hold_with_heartbeat(client.clone(), addresses.to_vec(), own.clone())?;
    if was_left {
        std::thread::sleep(LOOK);
    }
    if try_each_member(addresses, |at| {
        is_own(client.role_permissions(at, KEY), &own)
    })? {
        Ok(lock)
    } else {
        Err(taken())
    }
}

fn is_own(
    permissions: Result<Option<Vec<(String, KeyAccess)>>, ApiError>,
    own: &str,
) -> Result<bool, ApiError> {
    let permissions = permissions?.unwrap_or_default();
    Ok(permissions.iter().any(|(key, _)| key == own))
}

fn hold_with_heartbeat(
    client: EtcdClient,
    addresses: Vec<MemberAddress>,
    own: String,
) -> Result<MaintenanceLock, ApiError> {
    try_each_member(&addresses, |at| {
        client.grant_permission(at, KEY, &own, KeyAccess::Read)
    })?;
    let (end, ended) = channel();
    let beat = std::thread::spawn(move || {
        let mut access = KeyAccess::Read;
        while ended.recv_timeout(HEARTBEAT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            access = match access {
                KeyAccess::Read => KeyAccess::Write,
                KeyAccess::Write => KeyAccess::Read,
            };
            // Recreate the role: when their users change, nodes delete roles that are not in their
            // recipe.
            let _ = try_each_member(&addresses, |at| client.create_role(at, KEY));
            let _ = try_each_member(&addresses, |at| {
                client.grant_permission(at, KEY, &own, access)
            });
        }
        let is_own = try_each_member(&addresses, |at| {
            is_own(client.role_permissions(at, KEY), &own)
        });
        if is_own.unwrap_or(false) {
            let _ = try_each_member(&addresses, |at| client.delete_role(at, KEY));
        }
    });
    Ok(MaintenanceLock {
        lease: None,
        end: Some(end),
        beat: Some(beat),
    })
}
