//! Specifications of the certificates to issue.

use crate::{KeyKind, KeyLabel, Validity};
use std::net::IpAddr;

/// Parameters for deriving a CA.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthoritySpec {
    /// Derivation label of the CA's key.
    pub label: KeyLabel,
    pub common_name: String,
    pub kind: KeyKind,
    /// Rotation counter. Each generation has a different key.
    pub generation: u32,
    pub validity: Validity,
}

/// A certificate's extended key usage (RFC 5280 4.2.1.12).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CertificateUsage {
    Server,
    Client,
    /// Needed by etcd's peers, and by its gateway, which connects to its own server with the
    /// server's key pair.
    ServerAndClient,
}

/// A subject alternative name (RFC 5280 4.2.1.6).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AltName {
    Dns(String),
    Ip(IpAddr),
}

/// Parameters for issuing a leaf certificate and deriving its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeafSpec {
    pub label: KeyLabel,
    /// The subject's common name. For etcd clients, this is the user name. Without
    /// one, the subject needs an organisation.
    pub common_name: Option<String>,
    /// The subject's organisation. For Kubernetes, this is the user's group.
    pub organisation: Option<String>,
    /// Subject alternative names, in order.
    pub names: Vec<AltName>,
    pub usage: CertificateUsage,
    pub kind: KeyKind,
    /// Rotation counter. Each generation has a different key.
    pub generation: u32,
    /// Must be within the CA's validity period.
    pub validity: Validity,
}
