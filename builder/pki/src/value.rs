//! Secrets for the services on nodes: passwords, bytes and keys.
//!
//! Owners store these values in their databases, so every derivation here is frozen. The test
//! vectors are in the cluster crate, which chooses the labels.

use crate::key::KeyPair;
use crate::{ClusterSecret, KeyKind, KeyLabel, PrivateKeyError, PrivateText};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use x25519_dalek::{X25519_BASEPOINT_BYTES, x25519};
use zeroize::Zeroizing;

const ALPHABET: &[u8; 62] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

/// The value of a secret. Like [`PrivateText`], it cannot be printed by accident.
#[derive(Clone)]
pub enum SecretValue {
    Text(PrivateText),
    Bytes(Zeroizing<Vec<u8>>),
    Key {
        private: PrivateText,
        public: String,
    },
}

impl SecretValue {
    /// Derives `length` letters and digits. The first is a letter, so that no configuration format
    /// takes the password for a number.
    pub fn password(secret: &ClusterSecret, label: &KeyLabel, length: usize) -> Self {
        let mut text = Zeroizing::new(String::with_capacity(length));
        // Skipping the values beyond the alphabet keeps all characters equally likely.
        let characters = derive_byte_stream(secret, "password", label)
            .filter_map(|byte| ALPHABET.get(usize::from(byte & 63)))
            .skip_while(|character| character.is_ascii_digit());
        text.extend(characters.take(length).copied().map(char::from));
        Self::Text(PrivateText::new(text))
    }

    pub fn bytes(secret: &ClusterSecret, label: &KeyLabel, length: usize) -> Self {
        let mut bytes = Zeroizing::new(Vec::with_capacity(length));
        bytes.extend(derive_byte_stream(secret, "secret-bytes", label).take(length));
        Self::Bytes(bytes)
    }

    /// Derives a key pair: PKCS #8 and SubjectPublicKeyInfo, both in PEM.
    ///
    /// # Errors
    /// Returns [`PrivateKeyError::Encoding`] if the key cannot be encoded.
    pub fn key(
        secret: &ClusterSecret,
        label: &KeyLabel,
        kind: KeyKind,
    ) -> Result<Self, PrivateKeyError> {
        let pair = KeyPair::derive(secret, label, kind)?;
        Ok(Self::Key {
            private: pair.to_pem()?,
            public: pair.public_pem(),
        })
    }

    /// Derives a key pair in the format of `wg genkey` and `wg pubkey`.
    pub fn wireguard(secret: &ClusterSecret, label: &KeyLabel) -> Self {
        let mut key = secret.expand::<32>("wireguard", label);
        // Clamp the scalar (RFC 7748 5).
        key[0] &= 248;
        key[31] = key[31] & 127 | 64;
        Self::Key {
            private: PrivateText::new(Zeroizing::new(STANDARD.encode(key.as_slice()))),
            public: STANDARD.encode(x25519(*key, X25519_BASEPOINT_BYTES)),
        }
    }

    /// Wraps the contents of a file. A single line loses its line ending, which `echo` and editors
    /// add.
    pub fn of_file(content: Zeroizing<Vec<u8>>) -> Self {
        let Ok(text) = std::str::from_utf8(&content) else {
            return Self::Bytes(content);
        };
        let mut lines = text.lines();
        let text = match (lines.next(), lines.next()) {
            (Some(line), None) => line,
            _ => text,
        };
        Self::Text(PrivateText::new(Zeroizing::new(text.to_owned())))
    }

    /// Returns the value, or the private half of a key pair.
    pub fn expose(&self) -> &[u8] {
        match self {
            Self::Text(text) | Self::Key { private: text, .. } => text.expose().as_bytes(),
            Self::Bytes(bytes) => bytes,
        }
    }

    /// Like [`SecretValue::expose`], but encodes bytes in base64.
    pub fn to_text(&self) -> PrivateText {
        match self {
            Self::Text(text) | Self::Key { private: text, .. } => text.clone(),
            Self::Bytes(bytes) => PrivateText::new(Zeroizing::new(STANDARD.encode(&**bytes))),
        }
    }

    /// Returns the public half of a key pair.
    pub fn public(&self) -> Option<&str> {
        match self {
            Self::Key { public, .. } => Some(public),
            Self::Text(_) | Self::Bytes(_) => None,
        }
    }
}

/// Concatenates blocks of 32 bytes, each derived for `label` and the block's number.
fn derive_byte_stream<'a>(
    secret: &'a ClusterSecret,
    purpose: &'a str,
    label: &'a KeyLabel,
) -> impl Iterator<Item = u8> + 'a {
    (0_u64..).flat_map(move |block| {
        *secret.expand::<32>(purpose, &label.clone().with(block.to_string()))
    })
}
