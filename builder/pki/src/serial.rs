//! Certificate serial numbers.

use crate::Validity;
use crate::spec::{AltName, CertificateUsage, LeafSpec};
use imgbuild_base::Hasher;
use std::net::IpAddr;

/// The certificate fields that determine the serial number.
pub(crate) struct CertificateContent<'a> {
    /// Key identifier of the issuer.
    pub(crate) issuer: &'a [u8],
    /// The public key in X.509 form.
    pub(crate) public: &'a [u8],
    pub(crate) validity: Validity,
    pub(crate) subject: Subject<'a>,
}

/// The subject of a certificate.
pub(crate) enum Subject<'a> {
    /// A CA, identified by its common name.
    Authority(&'a str),
    Leaf(&'a LeafSpec),
}

/// Derives the serial number from a digest of the certificate's content and issuer, so that
/// different certificates from one CA never share one. It is positive and 20 bytes long, the
/// maximum that RFC 5280 4.1.2.2 allows.
///
/// The hashed fields, in the encoding of [`Hasher::field`], are the text
/// `imgbuild certificate serial 2`, the issuer's key identifier, the public key, the start and end
/// of validity (four big-endian bytes each) and the common name. A CA adds `authority`. A leaf adds
/// `leaf`, the number of organisations (0 or 1, one byte), the organisation if any, the key usages
/// (`server`, `client`), the number of alternative names (four big-endian bytes), and each name's
/// kind (`dns` or `ip`) and value (text, or 4 or 16 bytes). Changing this changes every
/// certificate, and therefore every node layer.
pub(crate) fn derive_serial(content: &CertificateContent<'_>) -> Vec<u8> {
    let mut hasher = Hasher::new();
    hasher
        .field("imgbuild certificate serial 2")
        .field(content.issuer)
        .field(content.public)
        .field(content.validity.not_before().seconds_u32().to_be_bytes())
        .field(content.validity.not_after().seconds_u32().to_be_bytes());
    match content.subject {
        Subject::Authority(common_name) => {
            hasher.field(common_name).field("authority");
        }
        Subject::Leaf(spec) => hash_leaf_spec(&mut hasher, spec),
    }
    let mut serial = hasher.finish().as_bytes()[..20].to_vec();
    // Keep the number positive and exactly 20 bytes long.
    serial[0] = serial[0] & 0x3f | 0x40;
    serial
}

fn hash_leaf_spec(hasher: &mut Hasher, spec: &LeafSpec) {
    hasher
        .field(spec.common_name.as_deref().unwrap_or_default())
        .field("leaf")
        .field([u8::from(spec.organisation.is_some())]);
    if let Some(organisation) = &spec.organisation {
        hasher.field(organisation);
    }
    hasher.field(match spec.usage {
        CertificateUsage::Server => "server",
        CertificateUsage::Client => "client",
        CertificateUsage::ServerAndClient => "server, client",
    });
    // The count always fits in practice.
    let count = u32::try_from(spec.names.len()).unwrap_or(u32::MAX);
    hasher.field(count.to_be_bytes());
    for name in &spec.names {
        match name {
            AltName::Dns(name) => hasher.field("dns").field(name),
            AltName::Ip(IpAddr::V4(address)) => hasher.field("ip").field(address.octets()),
            AltName::Ip(IpAddr::V6(address)) => hasher.field("ip").field(address.octets()),
        };
    }
}
