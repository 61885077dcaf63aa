mod parse;
mod primes;

use crate::{ClusterSecret, KeyLabel, PrivateText};
use imgbuild_base::KeyKind;
use p256::SecretKey;
use p256::ecdsa::signature::Signer as _;
use p256::ecdsa::{Signature, SigningKey};
use p256::pkcs8::{EncodePrivateKey as _, LineEnding};
use rcgen::{PublicKeyData, SignatureAlgorithm};
use rsa::pkcs1::EncodeRsaPublicKey as _;
use rsa::{BoxedUint, Pkcs1v15Sign};
use zeroize::Zeroizing;

/// An error loading or encoding a private key. Messages never include the key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PrivateKeyError {
    #[error("expected one PEM block with a private key, found {0}")]
    Blocks(usize),
    #[error(
        "the private key has a passphrase: pass a decrypted copy, for example with `--ca-key <(openssl \
         pkey -in KEY)` in bash, which keeps it off the disk"
    )]
    Encrypted,
    #[error(
        "the private key is {0}: expected ECDSA on the curve P-256 (prime256v1), RSA with 2048 to \
         8192 bits, or Ed25519"
    )]
    Kind(String),
    #[error("the private key cannot be read: {0}")]
    Unreadable(String),
    #[error("the private key cannot be encoded: {0}")]
    Encoding(String),
}

/// A key pair. All signing goes through this type and is deterministic: RFC 6979 for ECDSA, PKCS #1
/// v1.5 for RSA and RFC 8032 for Ed25519. The key is zeroized on drop.
pub(crate) struct KeyPair {
    secret: KeyMaterial,
    /// The public key in X.509 form: an uncompressed point (SEC 1 2.3.3), an `RSAPublicKey` (RFC
    /// 8017 A.1.1) or 32 raw bytes.
    public: Vec<u8>,
}

enum KeyMaterial {
    P256(SecretKey),
    Rsa(Box<rsa::PrivateKey>),
    Ed25519(Box<ed25519_dalek::SigningKey>),
}

impl KeyPair {
    fn from_p256(secret: SecretKey) -> Self {
        Self {
            public: secret.public_key().to_sec1_bytes().into_vec(),
            secret: KeyMaterial::P256(secret),
        }
    }

    fn from_rsa(secret: rsa::PrivateKey) -> Result<Self, PrivateKeyError> {
        let public = secret
            .to_public_key()
            .to_pkcs1_der()
            .map_err(encoding_error)?;
        Ok(Self {
            public: public.into_vec(),
            secret: KeyMaterial::Rsa(Box::new(secret)),
        })
    }

    fn from_ed25519_seed(seed: &[u8; 32]) -> Self {
        let secret = ed25519_dalek::SigningKey::from_bytes(seed);
        Self {
            public: secret.verifying_key().to_bytes().to_vec(),
            secret: KeyMaterial::Ed25519(Box::new(secret)),
        }
    }

    /// Derives a key of `kind` from `secret` and `label`. Keys of different kinds are independent.
    ///
    /// # Errors
    /// Returns [`PrivateKeyError::Encoding`] if the primes do not form an RSA key, which cannot
    /// happen in practice.
    pub(crate) fn derive(
        secret: &ClusterSecret,
        label: &KeyLabel,
        kind: KeyKind,
    ) -> Result<Self, PrivateKeyError> {
        match kind {
            KeyKind::P256 => Ok(Self::derive_p256(secret, label)),
            KeyKind::Ed25519 => Ok(Self::from_ed25519_seed(
                &secret.expand::<32>("ed25519", label),
            )),
            KeyKind::Rsa2048 => {
                Self::from_primes(&primes::derive_prime_pair::<128>(secret, "rsa-2048", label))
            }
            KeyKind::Rsa4096 => {
                Self::from_primes(&primes::derive_prime_pair::<256>(secret, "rsa-4096", label))
            }
        }
    }

    /// Derives 32-byte candidates until one is in 1..order (FIPS 186-5 A.2.2). About one in four
    /// billion is rejected.
    fn derive_p256(secret: &ClusterSecret, label: &KeyLabel) -> Self {
        (0_u64..)
            .find_map(|attempt| {
                let label = label.clone().with(attempt.to_string());
                let bytes = secret.expand::<32>("ecdsa-p256", &label);
                SecretKey::from_slice(bytes.as_slice()).ok()
            })
            .map(Self::from_p256)
            .expect("one of 2^64 candidates is a key")
    }

    fn from_primes([p, q]: &[Zeroizing<BoxedUint>; 2]) -> Result<Self, PrivateKeyError> {
        let exponent = BoxedUint::from(primes::EXPONENT);
        rsa::PrivateKey::from_p_q((**p).clone(), (**q).clone(), exponent)
            .map_err(encoding_error)
            .and_then(Self::from_rsa)
    }

    /// Encodes the key as PKCS #8 PEM ("PRIVATE KEY"), which Go, OpenSSL and Java can all read.
    pub(crate) fn to_pem(&self) -> Result<PrivateText, PrivateKeyError> {
        match &self.secret {
            KeyMaterial::P256(key) => key.to_pkcs8_pem(LineEnding::LF).map_err(encoding_error),
            KeyMaterial::Rsa(key) => key.to_pkcs8_pem(LineEnding::LF).map_err(encoding_error),
            KeyMaterial::Ed25519(key) => Ok(ed25519_pem(key.as_bytes())),
        }
        .map(PrivateText::new)
    }

    /// Returns the public key in X.509 form.
    pub(crate) fn public(&self) -> &[u8] {
        &self.public
    }

    /// Encodes the public key as SubjectPublicKeyInfo PEM ("PUBLIC KEY").
    pub(crate) fn public_pem(&self) -> String {
        let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
        let block = pem::Pem::new("PUBLIC KEY", self.subject_public_key_info());
        pem::encode_config(&block, config)
    }

    pub(crate) const fn supports_encipherment(&self) -> bool {
        matches!(self.secret, KeyMaterial::Rsa(_))
    }
}

fn encoding_error(error: impl std::fmt::Display) -> PrivateKeyError {
    PrivateKeyError::Encoding(error.to_string())
}

/// Encodes an Ed25519 seed as PKCS #8 PEM (RFC 8410 7).
fn ed25519_pem(seed: &[u8; 32]) -> Zeroizing<String> {
    // SEQUENCE, version 0, algorithm 1.3.101.112, OCTET STRING in OCTET STRING.
    const HEAD: [u8; 16] = [
        0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04,
        0x20,
    ];
    let mut der = Zeroizing::new(HEAD.to_vec());
    der.extend_from_slice(seed);
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    Zeroizing::new(pem::encode_config(
        &pem::Pem::new("PRIVATE KEY", der.to_vec()),
        config,
    ))
}

impl PublicKeyData for KeyPair {
    fn der_bytes(&self) -> &[u8] {
        &self.public
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        match self.secret {
            KeyMaterial::P256(_) => &rcgen::PKCS_ECDSA_P256_SHA256,
            KeyMaterial::Rsa(_) => &rcgen::PKCS_RSA_SHA256,
            KeyMaterial::Ed25519(_) => &rcgen::PKCS_ED25519,
        }
    }
}

/// The prefix of a SHA-256 digest in a PKCS #1 v1.5 signature (RFC 8017 9.2, note 1).
const SHA256_INFO: [u8; 19] = [
    0x30, 0x31, 0x30, 0x0d, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, 0x01, 0x05,
    0x00, 0x04, 0x20,
];

pub(crate) fn rsa_sha256() -> Pkcs1v15Sign {
    Pkcs1v15Sign {
        hash_len: Some(32),
        prefix: SHA256_INFO.into(),
    }
}

impl rcgen::SigningKey for KeyPair {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        match &self.secret {
            KeyMaterial::P256(key) => {
                let signed: Result<Signature, _> = SigningKey::from(key).try_sign(message);
                let signature = signed.map_err(|_| rcgen::Error::RemoteKeyError)?;
                Ok(signature.to_der().as_bytes().to_vec())
            }
            KeyMaterial::Rsa(key) => {
                let digest = imgbuild_base::Digest::of(message);
                key.sign(rsa_sha256(), digest.as_bytes())
                    .map_err(|_| rcgen::Error::RemoteKeyError)
            }
            KeyMaterial::Ed25519(key) => Ok(key.sign(message).to_bytes().to_vec()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(kind: KeyKind) -> KeyPair {
        let secret = ClusterSecret::from_bytes([3; 32]);
        KeyPair::derive(&secret, &KeyLabel::new(["k"]), kind).unwrap()
    }

    #[test]
    fn key_round_trips_through_pem() {
        for (kind, length) in [
            (KeyKind::P256, 65),
            (KeyKind::Rsa2048, 270),
            (KeyKind::Ed25519, 32),
        ] {
            let key = key(kind);
            let read = KeyPair::parse(key.to_pem().unwrap().expose()).unwrap();
            assert_eq!(read.public(), key.public());
            assert_eq!(key.public().len(), length);
        }
    }

    #[test]
    fn derived_keys_are_stable() {
        // A change here breaks every existing cluster.
        let digest = |kind| imgbuild_base::Digest::of(key(kind).public()).short();
        assert_eq!(
            [KeyKind::P256, KeyKind::Rsa2048, KeyKind::Ed25519].map(digest),
            ["4734bacd", "affa3bab", "dfa24ba3"]
        );
    }

    /// A library that encodes or signs differently would change every node layer.
    #[test]
    fn key_files_and_signatures_are_stable() {
        use rcgen::SigningKey as _;
        let digests = |kind| {
            let key = key(kind);
            let pem = key.to_pem().unwrap();
            [pem.expose().as_bytes(), &key.sign(b"x").unwrap()]
                .map(|bytes| imgbuild_base::Digest::of(bytes).short())
        };
        assert_eq!(
            [
                KeyKind::P256,
                KeyKind::Rsa2048,
                KeyKind::Rsa4096,
                KeyKind::Ed25519
            ]
            .map(digests),
            [
                ["f5f18c3f", "689028b3"],
                ["e8b28194", "a0eb396e"],
                ["be42cfcd", "981c5d67"],
                ["d8df945f", "abb74b25"]
            ]
        );
    }

    #[test]
    fn rejects_pem_without_exactly_one_unencrypted_key() {
        assert_eq!(
            KeyPair::parse("hello").err(),
            Some(PrivateKeyError::Blocks(0))
        );
        let pem = key(KeyKind::P256).to_pem().unwrap();
        let twice = format!("{0}{0}", pem.expose());
        assert_eq!(
            KeyPair::parse(&twice).err(),
            Some(PrivateKeyError::Blocks(2))
        );
        let encrypted = pem.expose().replace("PRIVATE", "ENCRYPTED PRIVATE");
        assert_eq!(
            KeyPair::parse(&encrypted).err(),
            Some(PrivateKeyError::Encrypted)
        );
    }
}
