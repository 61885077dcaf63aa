//! The record of the credentials in a node's layer. `deploy` compares two records to see whether it takes
//! access away, or brings back what was taken away.
//!
//! CAs and the keys of certificates and hosts are not in it: a renewal replaces them without the record,
//! and the lock knows their order.

mod id;
mod recorder;

pub use id::CredentialId;
pub(crate) use recorder::CredentialRecorder;
pub use recorder::{Grant, find_grant};

use crate::{ETCD_USERS, accounts, sshd, updates};
use imgbuild_base::Digest;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Later versions read it from running nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialRecord {
    pub credentials: BTreeSet<Credential>,
    /// For the path of each certificate, a digest of the names and purposes that it certifies.
    pub certificates: BTreeMap<String, Digest>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Credential {
    /// Such as "the password of root".
    pub name: String,
    pub id: CredentialId,
    /// Set for a derived `[[secret]]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub derivation: Option<Derivation>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Derivation {
    pub generation: u32,
    /// The fingerprint of the cluster's secret from which the value comes.
    pub source: String,
}

/// Whether imgbuild writes keys or passwords into the file at `path`, with which others log in.
pub fn is_login_file(path: &str) -> bool {
    let files = [
        sshd::ROOT_KEYS,
        crate::access::SHADOW,
        ETCD_USERS,
        updates::SETTINGS,
    ];
    files.contains(&path) || path.starts_with(accounts::KEYS)
}
