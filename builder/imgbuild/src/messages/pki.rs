//! JSON output of `pki`.

use schemars::JsonSchema;
use serde::Serialize;
use std::path::PathBuf;

/// A certificate.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Certificate {
    /// Its location: `CA`, `admin` or a node.
    pub(crate) place: String,
    /// Its file in that location; empty for the cluster's CA.
    pub(crate) file: String,
    /// Its subject.
    pub(crate) subject: String,
    /// Start of its validity, in seconds since 1970.
    pub(crate) from: u64,
    /// When it expires, in seconds since 1970.
    pub(crate) until: u64,
    /// Whole days until it expires, by this machine's clock; negative if it has expired.
    pub(crate) days_left: i64,
}

/// A client certificate that was issued.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Client {
    /// Its subject.
    pub(crate) subject: String,
    /// The etcd roles that the recipe grants to its user; `root` has full access.
    pub(crate) roles: Vec<String>,
    /// When it expires, in seconds since 1970.
    pub(crate) until: u64,
    /// The CA's certificate.
    pub(crate) ca: PathBuf,
    /// The certificate.
    pub(crate) cert: PathBuf,
    /// Its private key.
    pub(crate) key: PathBuf,
}
