//! Removes locks and leader keys from a snapshot (`snapshots.restore_without`).
//!
//! A restored etcd renews all leases, so a former leader would find its key and resume its role.
//! Deleting the key once the cluster has started is too late.

use super::local_etcd::LocalEtcd;
use crate::api::{ApiError, EndpointStatus};
use crate::survey::Survey;
use crate::{maintenance_lock, snapshot};
use imgbuild_base::{AnyError, Failure, event::Unit};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::values::KeyGlob;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Seek as _;
use std::time::Duration;

/// An outage would have ended such leases anyway. Longer ones can hold data, such as flannel's
/// subnets.
const MAX_STALE_TTL: Duration = Duration::from_mins(5);

/// The parts of a snapshot that were not restored.
#[derive(Debug, Default)]
pub struct DroppedKeys {
    pub leases: usize,
    /// Includes the keys of those leases.
    pub keys: BTreeSet<Vec<u8>>,
}

/// Replaces `content` with an edited copy in an unnamed file.
pub(super) fn remove(
    request: &BuildRequest,
    survey: &Survey,
    globs: &[KeyGlob],
    content: &mut File,
) -> Result<DroppedKeys, AnyError> {
    let events = &request.events;
    let task = events.start("removing stale keys", None, Unit::Items);
    content.rewind()?;
    let etcd = LocalEtcd::start(request, content)?;
    check_version(&etcd.client.status(&etcd.at)?.0, survey)?;
    let mut dropped = DroppedKeys::default();
    dropped.revoke_short_leases(&etcd)?;
    let lock = maintenance_lock::KEY;
    dropped.delete_stale(&etcd, lock, |key| key == lock.as_bytes())?;
    for glob in globs {
        dropped.delete_stale(&etcd, glob.prefix(), |key| glob.matches(key))?;
    }
    *content = tempfile::tempfile_in(&request.out)?;
    snapshot::receive_snapshot(&etcd.client, &etcd.at, content, events, &AnyError::from)?;
    task.done();
    Ok(dropped)
}

/// etcd upgrades the data that it opens, and older versions then refuse to start with it.
fn check_version(local: &EndpointStatus, survey: &Survey) -> Result<(), AnyError> {
    let series = |status: &EndpointStatus| -> Vec<u32> {
        let numbers = status.version.split('.').take(2);
        numbers.flat_map(str::parse).collect()
    };
    match survey
        .responding()
        .find(|(_, status)| series(status) < series(local))
    {
        None => Ok(()),
        Some((member, status)) => Err(Failure::Cluster.error(format!(
            "the lock has etcd {}, but {} runs {}",
            local.version, member.name, status.version
        ))),
    }
}

impl DroppedKeys {
    fn revoke_short_leases(&mut self, etcd: &LocalEtcd) -> Result<(), ApiError> {
        let LocalEtcd { client, at, .. } = etcd;
        for lease in client.list_leases(at)? {
            let (ttl, keys) = client.lease_details(at, lease)?;
            if ttl > MAX_STALE_TTL {
                continue;
            }
            match client.revoke_lease(at, lease) {
                Err(error) if error.is_unknown_lease() => {}
                revoked => revoked?,
            }
            self.leases += 1;
            self.keys.extend(keys);
        }
        Ok(())
    }

    fn delete_stale(
        &mut self,
        etcd: &LocalEtcd,
        prefix: &str,
        is_stale: impl Fn(&[u8]) -> bool,
    ) -> Result<(), ApiError> {
        for key in etcd.client.list_keys(&etcd.at, prefix)? {
            if is_stale(&key) {
                etcd.client.delete_key(&etcd.at, &key)?;
                self.keys.insert(key);
            }
        }
        Ok(())
    }
}
