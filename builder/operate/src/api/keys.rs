//! Key and lease operations.

use super::client::EtcdClient;
use super::endpoint::Endpoint;
use super::error::ApiError;
use super::proto;
use std::collections::BTreeMap;
use std::time::Duration;

/// A lease: keys that are bound to it are deleted when it expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease(u64);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteCheck {
    Passed,
    /// The member serves reads, but this user may not try a write.
    Denied,
}

impl WriteCheck {
    pub(crate) fn is_denied(self) -> bool {
        self == Self::Denied
    }
}

/// Encodes the range of all keys with this prefix.
fn prefix_range(prefix: &str) -> proto::RangeRequest {
    let mut end = prefix.as_bytes().to_vec();
    if let Some(last) = end.last_mut() {
        // UTF-8 has no byte 0xff.
        *last += 1;
    }
    proto::RangeRequest {
        key: prefix.into(),
        range_end: end,
        revision: 0,
        count_only: false,
    }
}

/// Builds a put request. A `lease` of 0 means no lease.
fn put_request(key: &str, value: &str, lease: u64) -> proto::PutRequest {
    proto::PutRequest {
        key: key.to_owned(),
        value: value.to_owned(),
        lease,
    }
}

impl EtcdClient {
    /// Returns the keys below `prefix`, with the prefix removed, and their values.
    pub fn get_prefix(
        &self,
        at: &Endpoint,
        prefix: &str,
    ) -> Result<BTreeMap<String, String>, ApiError> {
        let proto::RangeResponse { kvs, .. } =
            self.call_method(at, "KV/Range", prefix_range(prefix))?;
        Ok(kvs
            .into_iter()
            .map(|proto::KeyValue { key, value }| {
                let key = key.trim_prefix(prefix).to_owned();
                (key, value)
            })
            .collect())
    }

    pub(crate) fn count_keys(&self, at: &Endpoint) -> Result<u64, ApiError> {
        let request = proto::RangeRequest {
            key: vec![0],
            range_end: vec![0],
            revision: 0,
            count_only: true,
        };
        let answer: proto::RangeResponse = self.call_method(at, "KV/Range", request)?;
        Ok(answer.count)
    }

    /// Lists the keys that begin with `prefix`.
    pub(crate) fn list_keys(&self, at: &Endpoint, prefix: &str) -> Result<Vec<Vec<u8>>, ApiError> {
        const PAGE: u64 = 2000;
        let (mut key, range_end) = match prefix {
            "" => (vec![0], vec![0]),
            _ => (prefix.into(), prefix_range(prefix).range_end),
        };
        let mut keys = Vec::new();
        loop {
            let request = proto::KeysRequest {
                key,
                range_end: range_end.clone(),
                limit: PAGE,
                keys_only: true,
            };
            let proto::KeysResponse { kvs } = self.call_method(at, "KV/Range", request)?;
            let Some(last) = kvs.last() else {
                return Ok(keys);
            };
            key = [&last.key[..], &[0]].concat();
            keys.extend(kvs.into_iter().map(|entry| entry.key));
        }
    }

    pub(crate) fn delete_key(&self, at: &Endpoint, key: &[u8]) -> Result<(), ApiError> {
        self.call_method(at, "KV/DeleteRange", proto::Key { key: key.into() })
    }

    pub fn put(&self, at: &Endpoint, key: &str, value: &str) -> Result<(), ApiError> {
        let question = put_request(key, value, 0);
        self.call_method::<()>(at, "KV/Put", question)?;
        Ok(())
    }

    /// Removes all keys that begin with `prefix`.
    pub fn delete_prefix(&self, at: &Endpoint, prefix: &str) -> Result<(), ApiError> {
        self.call_method::<()>(at, "KV/DeleteRange", prefix_range(prefix))?;
        Ok(())
    }

    /// Creates a key bound to `lease`. Returns false if the key already exists.
    pub fn create_key(
        &self,
        at: &Endpoint,
        key: &str,
        value: &str,
        lease: Lease,
    ) -> Result<bool, ApiError> {
        let is_new = proto::Compare {
            target: proto::COMPARE_CREATE_REVISION,
            key: key.to_owned(),
        };
        let put = proto::RequestOp {
            request_put: Some(put_request(key, value, lease.0)),
        };
        let question = proto::TxnRequest {
            compare: vec![is_new],
            success: vec![put],
        };
        let proto::TxnResponse { succeeded } = self.call_method(at, "KV/Txn", question)?;
        Ok(succeeded)
    }

    /// Grants a lease with the given TTL.
    pub fn grant_lease(&self, at: &Endpoint, lives: Duration) -> Result<Lease, ApiError> {
        let question = proto::LeaseGrantRequest {
            ttl: lives.as_secs(),
        };
        let proto::LeaseResponse { id, .. } = self.call_method(at, "Lease/LeaseGrant", question)?;
        Ok(Lease(id))
    }

    /// Checks that a write through this member commits, with a lease, which changes no key and no
    /// revision. A denial is not an error if the member has a quorum.
    pub(crate) fn check_writing(&self, at: &Endpoint) -> Result<WriteCheck, ApiError> {
        match self.grant_lease(at, Duration::from_secs(30)) {
            Ok(lease) => {
                // Otherwise it expires.
                let _ = self.revoke_lease(at, lease);
                Ok(WriteCheck::Passed)
            }
            Err(error) if error.is_denial() => self.check_serving(at).map(|()| WriteCheck::Denied),
            // The alarm is reported separately, and a deploy may be raising the quota.
            Err(error) if error.is_no_space() => Ok(WriteCheck::Passed),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn list_leases(&self, at: &Endpoint) -> Result<Vec<Lease>, ApiError> {
        let proto::LeaseLeasesResponse { leases } =
            self.call_method(at, "Lease/LeaseLeases", ())?;
        Ok(leases.iter().map(|lease| Lease(lease.id)).collect())
    }

    /// Returns the TTL that a lease was granted with, and its keys. An expired lease has neither.
    pub(crate) fn lease_details(
        &self,
        at: &Endpoint,
        lease: Lease,
    ) -> Result<(Duration, Vec<Vec<u8>>), ApiError> {
        let request = proto::LeaseTimeToLiveRequest {
            id: lease.0,
            keys: true,
        };
        let proto::LeaseTimeToLiveResponse { granted_ttl, keys } =
            self.call_method(at, "Lease/LeaseTimeToLive", request)?;
        Ok((Duration::from_secs(granted_ttl), keys))
    }

    /// Renews a lease. Returns false if it has expired, which etcd does not treat as an error.
    pub fn keep_alive(&self, at: &Endpoint, lease: Lease) -> Result<bool, ApiError> {
        let question = proto::IdRequest { id: lease.0 };
        let proto::LeaseResponse { ttl, .. } =
            self.call_method(at, "Lease/LeaseKeepAlive", question)?;
        Ok(ttl > 0)
    }

    /// Revokes a lease, which deletes its keys.
    pub fn revoke_lease(&self, at: &Endpoint, lease: Lease) -> Result<(), ApiError> {
        let question = proto::IdRequest { id: lease.0 };
        self.call_method::<()>(at, "Lease/LeaseRevoke", question)?;
        Ok(())
    }
}
