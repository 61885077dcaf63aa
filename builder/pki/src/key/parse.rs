//! Parses user-supplied private keys.

use super::{KeyPair, PrivateKeyError};
use p256::SecretKey;
use p256::pkcs8::{DecodePrivateKey as _, PrivateKeyInfoRef};
use rsa::pkcs1::DecodeRsaPrivateKey as _;
use rsa::traits::PublicKeyParts as _;

impl KeyPair {
    /// Parses a PEM private key: PKCS #8 (RFC 5958), SEC 1 (RFC 5915, optionally preceded by a
    /// curve parameters block) or PKCS #1 (RFC 8017).
    pub(crate) fn parse(text: &str) -> Result<Self, PrivateKeyError> {
        let blocks = pem::parse_many(text)
            .map_err(|error| PrivateKeyError::Unreadable(error.to_string()))?;
        let mut keys = blocks
            .iter()
            .filter(|block| block.tag().ends_with("PRIVATE KEY"));
        let (Some(block), 0) = (keys.next(), keys.clone().count()) else {
            return Err(PrivateKeyError::Blocks(
                blocks
                    .iter()
                    .filter(|block| block.tag().ends_with("PRIVATE KEY"))
                    .count(),
            ));
        };
        let der = block.contents();
        match block.tag() {
            _ if block.headers().get("Proc-Type").is_some() => Err(PrivateKeyError::Encrypted),
            "ENCRYPTED PRIVATE KEY" => Err(PrivateKeyError::Encrypted),
            "EC PRIVATE KEY" => SecretKey::from_sec1_der(der)
                .map(Self::from_p256)
                .map_err(|_| unsupported_curve_error()),
            "RSA PRIVATE KEY" => rsa::PrivateKey::from_pkcs1_der(der)
                .map_err(unreadable_error)
                .and_then(read_rsa),
            "PRIVATE KEY" => parse_pkcs8(der),
            other => Err(PrivateKeyError::Kind(format!("a {other:?} block"))),
        }
    }
}

fn parse_pkcs8(der: &[u8]) -> Result<KeyPair, PrivateKeyError> {
    let info = PrivateKeyInfoRef::try_from(der).map_err(unreadable_error)?;
    match info.algorithm.oid.to_string().as_str() {
        "1.2.840.10045.2.1" => SecretKey::from_pkcs8_der(der)
            .map(KeyPair::from_p256)
            .map_err(|_| unsupported_curve_error()),
        "1.2.840.113549.1.1.1" => rsa::PrivateKey::from_pkcs8_der(der)
            .map_err(unreadable_error)
            .and_then(read_rsa),
        // RFC 8410 7: the key is an OCTET STRING of 32 bytes inside the OCTET STRING.
        "1.3.101.112" => match info.private_key.as_bytes() {
            [0x04, 0x20, seed @ ..] => seed
                .try_into()
                .map(KeyPair::from_ed25519_seed)
                .map_err(|_| unreadable_error("an Ed25519 key must be 32 bytes")),
            _ => Err(unreadable_error("an Ed25519 key must be 32 bytes")),
        },
        other => Err(PrivateKeyError::Kind(format!("of algorithm {other}"))),
    }
}

fn read_rsa(key: rsa::PrivateKey) -> Result<KeyPair, PrivateKeyError> {
    match key.n().bit_width() {
        2048..=8192 => KeyPair::from_rsa(key),
        bits => Err(PrivateKeyError::Kind(format!(
            "an RSA key with {bits} bits"
        ))),
    }
}

fn unsupported_curve_error() -> PrivateKeyError {
    PrivateKeyError::Kind("an EC key on an unsupported curve".into())
}

fn unreadable_error(error: impl std::fmt::Display) -> PrivateKeyError {
    PrivateKeyError::Unreadable(error.to_string())
}
