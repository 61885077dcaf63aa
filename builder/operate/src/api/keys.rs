//! The few keys that imgbuild has in a cluster.

use super::answers::{EmptyResponse, KeyValues, LeaseGranted, Lives, Transaction};
use super::client::EtcdClient;
use super::endpoint::Endpoint;
use super::error::ApiError;
use super::message::MessageWriter;
use std::collections::BTreeMap;
use std::time::Duration;

/// A lease: keys that are bound to it are deleted when it expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease(u64);

/// All keys that begin with `prefix`.
fn all(prefix: &str) -> MessageWriter {
    let mut end = prefix.as_bytes().to_vec();
    if let Some(last) = end.last_mut() {
        // The keys are ASCII.
        *last += 1;
    }
    MessageWriter::default().bytes(1, prefix).bytes(2, end)
}

impl EtcdClient {
    /// The keys that begin with `prefix`, without it, and their values.
    pub fn values(
        &self,
        at: &Endpoint,
        prefix: &str,
    ) -> Result<BTreeMap<String, String>, ApiError> {
        let KeyValues(found) = self.ask(at, "KV/Range", all(prefix))?;
        let found = found.into_iter().map(|(key, value)| {
            let key = key.strip_prefix(prefix).unwrap_or(&key).to_owned();
            (key, value)
        });
        Ok(found.collect())
    }

    pub fn put(&self, at: &Endpoint, key: &str, value: &str) -> Result<(), ApiError> {
        let question = MessageWriter::default().bytes(1, key).bytes(2, value);
        self.ask::<EmptyResponse>(at, "KV/Put", question)?;
        Ok(())
    }

    /// Removes all keys that begin with `prefix`.
    pub fn delete(&self, at: &Endpoint, prefix: &str) -> Result<(), ApiError> {
        self.ask::<EmptyResponse>(at, "KV/DeleteRange", all(prefix))?;
        Ok(())
    }

    /// Sets a key that is not there yet, for as long as the lease lives; whether that was so.
    pub fn create(
        &self,
        at: &Endpoint,
        key: &str,
        value: &str,
        lease: Lease,
    ) -> Result<bool, ApiError> {
        const CREATE: u64 = 1;
        // Its revision of creation is to be 0, which is what is left out.
        let is_new = MessageWriter::default().number(2, CREATE).bytes(3, key);
        let put = MessageWriter::default()
            .bytes(1, key)
            .bytes(2, value)
            .number(3, lease.0);
        let put = MessageWriter::default().bytes(2, put.into_bytes());
        let question = MessageWriter::default()
            .bytes(1, is_new.into_bytes())
            .bytes(2, put.into_bytes());
        let Transaction(succeeded) = self.ask(at, "KV/Txn", question)?;
        Ok(succeeded)
    }

    /// A lease that lives so long unless it is kept alive.
    pub fn lease(&self, at: &Endpoint, lives: Duration) -> Result<Lease, ApiError> {
        let question = MessageWriter::default().number(1, lives.as_secs());
        let LeaseGranted(id) = self.ask(at, "Lease/LeaseGrant", question)?;
        Ok(Lease(id))
    }

    /// Has a lease live as long again; false when it had expired, which etcd does not call a failure.
    pub fn keep_alive(&self, at: &Endpoint, lease: Lease) -> Result<bool, ApiError> {
        let question = MessageWriter::default().number(1, lease.0);
        let Lives(seconds) = self.ask(at, "Lease/LeaseKeepAlive", question)?;
        Ok(seconds > 0)
    }

    /// Ends a lease, and with it its keys.
    pub fn revoke(&self, at: &Endpoint, lease: Lease) -> Result<(), ApiError> {
        let question = MessageWriter::default().number(1, lease.0);
        self.ask::<EmptyResponse>(at, "Lease/LeaseRevoke", question)?;
        Ok(())
    }
}
