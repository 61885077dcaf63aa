//! Keys and certificates derived from a single cluster secret. This is the only crate that handles
//! the cluster's key material.
//!
//! The main types, from the root secret to the files on a node:
//!
//! - [`ClusterSecret`]: 32 bytes, generated once per cluster. This is imgbuild's only source of
//!   randomness; everything else that looks random is derived from it. Its [`SecretFingerprint`] is
//!   public. It can be [split](ClusterSecret::split) into parts and encrypted to [`Recipients`].
//! - [`KeyLabel`]: identifies a derived key. Different labels give independent keys.
//! - [`KeyKind`]: P-256, RSA or Ed25519.
//! - [`Authority`]: a certificate authority, [derived](Authority::derive) from the secret or
//!   [supplied](Authority::bring) by the user. It [issues](Authority::issue) certificates.
//! - [`LeafSpec`], [`AltName`], [`CertificateUsage`]: the content of a certificate. [`Issued`]: a
//!   certificate with its key.
//! - [`Certificate`]: a parsed certificate. [`Validity`]: its validity period.
//! - [`HostKey`]: an SSH server's Ed25519 host key. [`SshAgent`]: an agent for logging in with such
//!   a key.
//! - [`BootKeys`]: a cluster's custom Secure Boot keys. [`state_key`]: unlocks a node's encrypted
//!   state.
//! - [`SecretValue`]: a password or key for one of the user's services.
//! - [`PrivateText`]: a private key or the secret, as text. It cannot be printed by accident.
//!
//! All output is deterministic: signatures use no randomness, serial numbers and key identifiers
//! are digests, and times are supplied by the caller.
//!
//! ```
//! use imgbuild_base::Epoch;
//! use imgbuild_pki::*;
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let secret = ClusterSecret::from_bytes([7; 32]);
//! let now = Epoch::from_u32(1_780_000_000);
//! let ca = Authority::derive(&secret, &AuthoritySpec {
//!     label: KeyLabel::new(["ca", "etcd"]),
//!     common_name: "etcd-ca".into(),
//!     kind: KeyKind::P256,
//!     generation: 1,
//!     validity: Validity::starting(now, 3650)?,
//! })?;
//! let server = ca.issue(&secret, &LeafSpec {
//!     label: KeyLabel::new(["etcd", "server", "n1"]),
//!     common_name: Some("n1".into()),
//!     organisation: None,
//!     names: vec![AltName::Dns("n1".into()), AltName::Ip("10.0.0.1".parse()?)],
//!     usage: CertificateUsage::ServerAndClient,
//!     kind: KeyKind::P256,
//!     generation: 1,
//!     validity: Validity::starting(now, 365)?,
//! })?;
//! assert!(server.certificate.pem().starts_with("-----BEGIN CERTIFICATE-----"));
//! # Ok(()) }
//! ```

mod authority;
mod boot;
mod certificate;
mod fingerprint;
mod former;
mod key;
mod label;
mod parts;
mod pkcs7;
mod private;
mod sealed;
mod secret;
mod serial;
mod spec;
mod ssh;
mod ssh_agent;
mod state_key;
mod validity;
mod value;

pub use authority::{Authority, ExternalCaError, IssueError, Issued, LimitError};
pub use boot::{BootKeys, is_signed_by, program_signer};
pub use certificate::{Certificate, CertificateError};
pub use fingerprint::{FingerprintError, SecretFingerprint};
pub use former::FormerSecret;
pub use imgbuild_base::KeyKind;
pub use key::PrivateKeyError;
pub use label::{KeptKey, KeyLabel};
pub use parts::{PartError, SecretPart};
pub use private::PrivateText;
pub use sealed::{
    AskPassphrase, IdentityError, IdentityFile, OpenSecretError, RecipientError, Recipients,
    SealError, Sealing, is_sealed, open,
};
pub use secret::{ClusterSecret, SecretError};
pub use spec::{AltName, AuthoritySpec, CertificateUsage, LeafSpec};
pub use ssh::HostKey;
pub use ssh_agent::SshAgent;
pub use state_key::state_key;
pub use validity::{BACKDATED_SECONDS, Validity, ValidityError};
pub use value::SecretValue;
