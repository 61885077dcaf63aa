//! Ed25519 signing, with one key for both minisign signature files (jedisct1.github.io/minisign,
//! "Signature format") and envelopes.
//!
//! The `minisign` crate reads keys and verifies signatures, but the signatures that it creates are
//! randomised. Releases must be reproducible, so signing is done here with deterministic Ed25519
//! (RFC 8032).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use blake2::{Blake2b512, Digest as _};
use ed25519_dalek::{Signature, Signer as _, VerifyingKey};
use minisign::KeyAlgorithm;
use std::fmt;
use std::io::Cursor;
use std::ops::Range;
use zeroize::Zeroizing;

/// Position of the KDF identifier in a secret key record: `Sc` for scrypt, or two zeros if the key
/// is unencrypted.
const KDF: Range<usize> = 2..4;
/// Position of the key ID in a secret key record, after the algorithm names, the salt and two
/// limits.
const KEY_ID: Range<usize> = 54..62;
/// Position of the seed in a secret key record.
const SEED: Range<usize> = 62..94;
/// Position of the public key in a secret key record.
const PUBLIC: Range<usize> = 94..126;
/// Position of the key bytes in a public key record.
const POINT: Range<usize> = 10..42;
/// Bytes in an Ed25519 signature (RFC 8032).
const SIGNATURE_LENGTH: usize = 64;

/// A minisign key ID. It only identifies a key and proves nothing.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct KeyId([u8; 8]);

impl KeyId {
    fn new(bytes: &[u8]) -> Result<Self, SigningKeyError> {
        bytes
            .try_into()
            .map(Self)
            .map_err(|_| SigningKeyError::Public("the key ID is not 8 bytes long".to_owned()))
    }
}

impl fmt::Display for KeyId {
    /// Formats the ID as 16 hexadecimal digits, as minisign does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016X}", u64::from_le_bytes(self.0))
    }
}

impl fmt::Debug for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// An error reading a key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SigningKeyError {
    #[error("the key is encrypted, and no passphrase was given")]
    Passphrase,
    #[error("not a minisign secret key, or the passphrase is wrong: {0}")]
    Secret(String),
    #[error("not a minisign public key: {0}")]
    Public(String),
    #[error("it is a minisign key for {0}, but only Ed25519 keys are supported")]
    Algorithm(String),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    #[error("it is not a minisign signature: {0}")]
    Format(String),
    #[error("it was made with the key {by}, not with {key}")]
    Key { by: KeyId, key: KeyId },
    #[error("it does not match the content")]
    Wrong,
}

pub struct SigningKey {
    id: KeyId,
    key: ed25519_dalek::SigningKey,
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SigningKey").field(&self.id).finish()
    }
}

impl SigningKey {
    /// Reads a minisign secret key file. `passphrase` is ignored for unencrypted keys.
    pub fn read(text: &str, passphrase: Option<&str>) -> Result<Self, SigningKeyError> {
        let line = text.lines().nth(1).unwrap_or_default().trim();
        let record = STANDARD
            .decode(line)
            .map(Zeroizing::new)
            .map_err(|_| secret_key_error("its second line is not base64"))?;
        if let Ok(key) = minisign::SecretKey::from_bytes(&record) {
            check_algorithm(key.algorithm())?;
        }
        let record = match (record.get(KDF), passphrase) {
            (Some([0, 0]), _) => record,
            (Some(b"Sc"), None) => return Err(SigningKeyError::Passphrase),
            (Some(b"Sc"), Some(passphrase)) => {
                let key = minisign::SecretKeyBox::from_string(text);
                let key = key.and_then(|key| key.into_secret_key(Some(passphrase.to_owned())));
                Zeroizing::new(key.map_err(secret_key_error)?.to_bytes())
            }
            _ => return Err(secret_key_error("its key derivation algorithm is unknown")),
        };
        let part = |range: Range<usize>| {
            record
                .get(range)
                .ok_or_else(|| secret_key_error("it is too short"))
        };
        let seed: &[u8; 32] = part(SEED)?.try_into().map_err(secret_key_error)?;
        let key = ed25519_dalek::SigningKey::from_bytes(seed);
        // minisign 0.11 leaves the checksum of an unencrypted key empty, so check against the
        // embedded public key instead.
        if key.verifying_key().as_bytes() != part(PUBLIC)? {
            return Err(secret_key_error("it is damaged"));
        }
        let id = KeyId::new(part(KEY_ID)?)?;
        Ok(Self { id, key })
    }

    pub const fn id(&self) -> KeyId {
        self.id
    }

    /// Returns the matching public key.
    pub fn public(&self) -> PublicKey {
        PublicKey {
            id: self.id,
            key: self.key.verifying_key(),
        }
    }

    /// Signs `content` and returns the text of the signature file. `comment` is a single line that
    /// is also signed.
    pub fn sign(&self, content: &[u8], comment: &str) -> String {
        let signature = self.key.sign(&Blake2b512::digest(content)).to_bytes();
        let mut record = Vec::from(b"ED");
        record.extend(self.id.0);
        record.extend(signature);
        let mut whole = signature.to_vec();
        whole.extend(comment.as_bytes());
        let whole = self.key.sign(&whole).to_bytes();
        format!(
            "{}\n{}\ntrusted comment: {comment}\n{}\n",
            unsigned_line(self.id),
            STANDARD.encode(record),
            STANDARD.encode(whole),
        )
    }

    /// Returns the raw Ed25519 signature of `content`.
    pub fn sign_bare(&self, content: &[u8]) -> [u8; 64] {
        self.key.sign(content).to_bytes()
    }
}

/// Returns the first line of a signature file, an unsigned comment for human readers.
fn unsigned_line(key: KeyId) -> String {
    format!("untrusted comment: signature by the minisign key {key}")
}

/// minisign's post-quantum public keys have the same length, and half of them are also points of the curve.
fn check_algorithm(algorithm: KeyAlgorithm) -> Result<(), SigningKeyError> {
    match algorithm {
        KeyAlgorithm::Ed25519 => Ok(()),
        other => Err(SigningKeyError::Algorithm(other.to_string())),
    }
}

fn secret_key_error(error: impl fmt::Display) -> SigningKeyError {
    SigningKeyError::Secret(error.to_string())
}

/// A key for verifying signatures.
#[derive(Clone, PartialEq, Eq)]
pub struct PublicKey {
    id: KeyId,
    key: VerifyingKey,
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PublicKey").field(&self.id).finish()
    }
}

impl PublicKey {
    /// Parses a public key from a minisign key file, or from just its second line.
    pub fn read(text: &str) -> Result<Self, SigningKeyError> {
        let error = |error: &dyn fmt::Display| SigningKeyError::Public(error.to_string());
        let line = text.trim().lines().last().unwrap_or_default();
        let key = minisign::PublicKey::from_base64(line).map_err(|e| error(&e))?;
        check_algorithm(key.algorithm())?;
        let bytes = key.to_bytes();
        let point = bytes.get(POINT).and_then(|point| point.try_into().ok());
        let point: &[u8; 32] = point.ok_or_else(|| error(&"it is too short"))?;
        Ok(Self {
            id: KeyId::new(key.keynum())?,
            key: VerifyingKey::from_bytes(point).map_err(|e| error(&e))?,
        })
    }

    pub const fn id(&self) -> KeyId {
        self.id
    }

    /// Encodes the key as one line that [`PublicKey::read`] accepts.
    pub fn to_line(&self) -> String {
        let mut record = Vec::from(b"Ed");
        record.extend(self.id.0);
        record.extend(self.key.as_bytes());
        STANDARD.encode(record)
    }

    /// Verifies a signature file against `content` and returns its trusted comment.
    pub fn check(&self, content: &[u8], signature: &str) -> Result<String, SignatureError> {
        let format = |error: minisign::PError| SignatureError::Format(error.to_string());
        let lines = signature.split_terminator('\n').count();
        if lines != 4 {
            let text = format!("it has {lines} lines, expected 4");
            return Err(SignatureError::Format(text));
        }
        // minisign 0.10 panics if the comment's signature is too short.
        let last = signature.lines().last().unwrap_or_default();
        if STANDARD.decode(last.trim()).map(|last| last.len()) != Ok(SIGNATURE_LENGTH) {
            let text = "its last line is not the base64 of 64 bytes".to_owned();
            return Err(SignatureError::Format(text));
        }
        let signature = minisign::SignatureBox::from_string(signature).map_err(format)?;
        let comment = signature.trusted_comment().map_err(format)?;
        let by = KeyId::new(signature.keynum()).map_err(|_| SignatureError::Wrong)?;
        if by != self.id {
            return Err(SignatureError::Key { by, key: self.id });
        }
        let wrong = |_| SignatureError::Wrong;
        let key = minisign::PublicKey::from_base64(&self.to_line()).map_err(wrong)?;
        minisign::verify(&key, &signature, Cursor::new(content), true, false, false)
            .map_err(wrong)?;
        Ok(comment)
    }

    /// Returns the first line of a signature file if it differs from the one that
    /// [`SigningKey::sign`] writes. That line is not signed, so it may have been tampered with.
    pub fn foreign_first_line<'a>(&self, signature: &'a str) -> Option<&'a str> {
        let line = signature.split('\n').next()?;
        (line != unsigned_line(self.id)).then_some(line)
    }

    /// Verifies a raw Ed25519 signature of `content`.
    pub fn verify_bare(&self, content: &[u8], signature: &[u8]) -> bool {
        let signature = Signature::from_slice(signature);
        signature.is_ok_and(|signature| self.key.verify_strict(content, &signature).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::assert_matches;

    fn pair() -> (SigningKey, PublicKey) {
        let pair = minisign::KeyPair::generate_unencrypted_keypair(KeyAlgorithm::Ed25519).unwrap();
        let text = pair.sk.to_box(None).unwrap().into_string();
        let key = SigningKey::read(&text, None).unwrap();
        let public = PublicKey::read(&pair.pk.to_box().unwrap().into_string()).unwrap();
        (key, public)
    }

    #[test]
    fn signatures_verify_and_are_deterministic() {
        let (key, public) = pair();
        assert_eq!(key.public(), public);
        assert_eq!(PublicKey::read(&public.to_line()).unwrap(), public);
        let signature = key.sign(b"content", "release of x");
        assert_eq!(signature, key.sign(b"content", "release of x"));
        let comment = public.check(b"content", &signature).unwrap();
        assert_eq!(comment, "release of x");
        assert_eq!(
            public.check(b"other", &signature),
            Err(SignatureError::Wrong)
        );
        let changed = signature.replace("release of x", "release of y");
        assert_eq!(
            public.check(b"content", &changed),
            Err(SignatureError::Wrong)
        );
        assert_eq!(public.foreign_first_line(&signature), None);
        let changed = signature.replacen("signature by", "\u{1b}[2J", 1);
        assert!(
            public.check(b"content", &changed).is_ok(),
            "nobody signs it"
        );
        let line = public.foreign_first_line(&changed);
        assert!(line.is_some_and(|line| line.starts_with("untrusted comment: \u{1b}")));
        for more in ["\n", "x", "x\n", "\n\n", "\0"] {
            let longer = format!("{signature}{more}");
            let refused = public.check(b"content", &longer);
            assert_matches!(
                refused,
                Err(SignatureError::Format(_)),
                "{more:?}: {refused:?}"
            );
        }
        let (_, other) = pair();
        assert_matches!(
            other.check(b"content", &signature),
            Err(SignatureError::Key { .. })
        );
        assert!(public.verify_bare(b"x", &key.sign_bare(b"x")));
        assert!(!public.verify_bare(b"y", &key.sign_bare(b"x")));
    }

    #[test]
    fn encrypted_key_requires_its_passphrase() {
        let pair = minisign::KeyPair::generate_encrypted_keypair(
            KeyAlgorithm::Ed25519,
            Some("word".to_owned()),
        )
        .unwrap();
        let text = pair.sk.to_box(None).unwrap().into_string();
        assert_eq!(
            SigningKey::read(&text, None).unwrap_err(),
            SigningKeyError::Passphrase
        );
        assert_matches!(
            SigningKey::read(&text, Some("wrong")),
            Err(SigningKeyError::Secret(_))
        );
        let key = SigningKey::read(&text, Some("word")).unwrap();
        let signature = key.sign(b"content", "comment");
        assert!(key.public().check(b"content", &signature).is_ok());
    }

    /// minisign 0.11 creates such keys with `-W`.
    #[test]
    fn accepts_key_without_checksum_but_rejects_corrupt_key() {
        let pair = minisign::KeyPair::generate_unencrypted_keypair(KeyAlgorithm::Ed25519).unwrap();
        let mut record = pair.sk.to_bytes();
        record[126..].fill(0);
        let file = |record: &[u8]| format!("untrusted comment: x\n{}\n", STANDARD.encode(record));
        let key = SigningKey::read(&file(&record), None).unwrap();
        let public = PublicKey::read(&pair.pk.to_base64()).unwrap();
        assert_eq!(key.public(), public);
        record[70] ^= 1;
        let damaged = SigningKey::read(&file(&record), None).unwrap_err();
        assert_eq!(damaged, SigningKeyError::Secret("it is damaged".to_owned()));
    }

    #[test]
    fn rejects_post_quantum_keys() {
        let pair = minisign::KeyPair::generate_unencrypted_keypair(KeyAlgorithm::SlhDsa).unwrap();
        let expected = SigningKeyError::Algorithm(KeyAlgorithm::SlhDsa.to_string());
        let secret = pair.sk.to_box(None).unwrap().into_string();
        assert_eq!(SigningKey::read(&secret, None).unwrap_err(), expected);
        assert_eq!(PublicKey::read(&pair.pk.to_base64()).unwrap_err(), expected);
    }

    #[test]
    fn rejects_malformed_keys() {
        for text in ["", "x", "untrusted comment: x\nAAAA"] {
            assert_matches!(PublicKey::read(text), Err(SigningKeyError::Public(_)));
            let error = SigningKey::read(text, None).unwrap_err();
            assert_matches!(error, SigningKeyError::Secret(_));
        }
    }

    #[test]
    fn rejects_truncated_comment_signature() {
        let (key, public) = pair();
        let text = key.sign(b"content", "comment");
        let (rest, last) = text.trim_end().rsplit_once('\n').unwrap();
        let short = format!("{rest}\n{}\n", &last[..56]);
        let error = public.check(b"content", &short).unwrap_err();
        assert_matches!(error, SignatureError::Format(_));
    }

    proptest! {
        #[test]
        fn rejects_arbitrary_signature_text_without_panicking(text in "[a-zA-Z: \n=+/]{0,200}") {
            let (_, public) = pair();
            prop_assert!(public.check(b"content", &text).is_err());
        }
    }
}
