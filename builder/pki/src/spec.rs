//! The certificate to issue.

use crate::{KeyKind, KeyLabel, Validity};
use std::net::IpAddr;

/// A certificate authority to be derived.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthoritySpec {
    /// Names the authority's key.
    pub label: KeyLabel,
    /// The common name of its certificate.
    pub common_name: String,
    pub kind: KeyKind,
    /// Counts rotations: another generation is another key.
    pub generation: u32,
    /// When its certificate holds.
    pub validity: Validity,
}

/// What a certificate may be used for (RFC 5280 4.2.1.12).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CertificateUsage {
    Server,
    Client,
    /// Both: etcd's peers do, and its gateway calls its own server with the server's pair.
    ServerAndClient,
}

/// A name or address a certificate holds for (RFC 5280 4.2.1.6).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AltName {
    Dns(String),
    Ip(IpAddr),
}

/// A certificate to be issued, and the key it is for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeafSpec {
    pub label: KeyLabel,
    /// The subject's common name: for etcd's clients, the user's name.
    pub common_name: String,
    /// The subject's organisation: for Kubernetes, the user's group.
    pub organisation: Option<String>,
    /// What it holds for, in the order given.
    pub names: Vec<AltName>,
    /// What it may be used for.
    pub usage: CertificateUsage,
    pub kind: KeyKind,
    /// Counts rotations: another generation is another key.
    pub generation: u32,
    /// When it holds; it must lie within the authority's.
    pub validity: Validity,
}
