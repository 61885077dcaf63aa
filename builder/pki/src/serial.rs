//! Serial numbers of certificates.

use crate::Validity;
use crate::spec::{AltName, CertificateUsage, LeafSpec};
use imgbuild_base::Hasher;
use std::net::IpAddr;

/// What a certificate says, as far as it decides its serial number.
pub(crate) struct CertificateContent<'a> {
    /// Identifies the key that signs.
    pub(crate) issuer: &'a [u8],
    /// The public key, as X.509 stores it.
    pub(crate) public: &'a [u8],
    pub(crate) validity: Validity,
    pub(crate) subject: Subject<'a>,
}

/// Whom a certificate is for.
pub(crate) enum Subject<'a> {
    /// An authority, by its common name.
    Authority(&'a str),
    Leaf(&'a LeafSpec),
}

/// The serial number: a digest of all that the certificate says and of who signs it, so that
/// two different certificates of one authority never share one. It is positive and has 20
/// bytes, the most that RFC 5280 4.1.2.2 allows.
///
/// What is hashed are these fields, in the encoding of [`Hasher::field`]: the text
/// `imgbuild certificate serial 2`, the issuer's key identifier, the public key, the first and
/// the last second of the validity as four big-endian bytes each, and the common name. Then, for
/// an authority, `authority`; for others `leaf`, the number of organisations (0 or 1) as one
/// byte and the organisation if there is one, the usages of the key (`server`, `client`), the
/// number of alternative names as four big-endian bytes, and for each its kind, `dns` or `ip`,
/// and the name as text or the address as 4 or 16 bytes. A change here changes every
/// certificate and with it the layer of every node.
pub(crate) fn serial(content: &CertificateContent<'_>) -> Vec<u8> {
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
        Subject::Leaf(spec) => leaf(&mut hasher, spec),
    }
    let mut serial = hasher.finish().as_bytes()[..20].to_vec();
    // Neither negative nor shorter than 20 bytes.
    serial[0] = serial[0] & 0x3f | 0x40;
    serial
}

fn leaf(hasher: &mut Hasher, spec: &LeafSpec) {
    hasher
        .field(&spec.common_name)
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
    // No certificate has so many names that their number does not fit.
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
