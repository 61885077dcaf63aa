//! Trusted keys, and whether they may sign at a given time.
//!
//! Keys are trusted by fingerprint, so the third-party certifications on Debian's keys are ignored.
//! Only self-signatures matter (RFC 9580, 5.2.3.10): they determine whether a key is revoked, when
//! it expires and which subkeys may sign. Every self-signature is verified here.

use imgbuild_base::{Epoch, date};
use pgp::composed::{Deserializable, SignedPublicKey, SignedPublicSubKey};
use pgp::packet::{PublicKey, Signature, SignatureType, SubpacketData};
use pgp::types::{KeyDetails, Tag, Timestamp};
use std::fmt;

/// The built-in keys and their pinned fingerprints (keys/README.md).
const BUILTIN: [(&str, &str); 6] = [
    (
        include_str!("../../keys/bookworm-automatic.asc"),
        "b8b80b5b623eab6ad8775c45b7c5d7d6350947f8",
    ),
    (
        include_str!("../../keys/bookworm-security-automatic.asc"),
        "05ab90340c0c5e797f44a8c8254cf3b5aec0a8f0",
    ),
    (
        include_str!("../../keys/bookworm-stable.asc"),
        "4d64fec119c2029067d6e791f8d2585b8783d481",
    ),
    (
        include_str!("../../keys/trixie-automatic.asc"),
        "04b54c3cdca79751b16bc6b5225629df75b188bd",
    ),
    (
        include_str!("../../keys/trixie-security-automatic.asc"),
        "5e04a1e3223a19a20706e20f9904613d4cce68c6",
    ),
    (
        include_str!("../../keys/trixie-stable.asc"),
        "41587f7db8c774bccf131416762f67a0b2c39de4",
    ),
];

/// The fingerprint of an OpenPGP key, in lower-case hexadecimal.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct PgpFingerprint(String);

impl PgpFingerprint {
    pub(super) fn of(key: &impl KeyDetails) -> Self {
        Self(format!("{:x}", key.fingerprint()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for PgpFingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum KeyringError {
    #[error("not a file of armoured OpenPGP public keys: {0}")]
    Malformed(String),
    #[error("the file contains no OpenPGP public key")]
    Empty,
    #[error("a built-in key has the fingerprint {found} instead of the pinned {pinned}")]
    Pin {
        found: PgpFingerprint,
        pinned: &'static str,
    },
}

/// Why a release has no valid signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureFault {
    #[error("it was signed with a key that is not trusted")]
    UnknownKey,
    #[error("the file was changed after it was signed")]
    Changed,
    #[error("the signing key expired on {}", date(*.0))]
    KeyExpired(Epoch),
    #[error("the signing key was revoked")]
    KeyRevoked,
    #[error("the signature uses a hash weaker than SHA-256")]
    WeakHash,
    #[error("the signature's date, {}, is in the future according to this machine's clock", date(*.0))]
    Future(Epoch),
    #[error("the signature has expired, or its key is not allowed to sign")]
    Unusable,
}

/// The keys that may sign a release.
#[derive(Clone, Debug)]
pub struct Keyring {
    keys: Vec<SignedPublicKey>,
}

/// A primary key or subkey that may sign at the requested time.
#[derive(Clone, Copy, Debug)]
pub(super) enum PgpSigner<'a> {
    Primary(&'a PublicKey),
    Sub(&'a SignedPublicSubKey),
}

impl PgpSigner<'_> {
    /// Whether this key made `signature` over `text`.
    pub(super) fn has_signed(&self, signature: &Signature, text: &[u8]) -> bool {
        let checked = match self {
            Self::Primary(key) => signature.verify(*key, text),
            Self::Sub(sub) => signature.verify(&sub.key, text),
        };
        checked.is_ok()
    }
}

const BEGIN: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";
const END: &str = "-----END PGP PUBLIC KEY BLOCK-----";

/// Rebuilds an armoured block without its headers, because some blocks lack the blank line that
/// ends them. `rest` starts after the block's first line.
fn plain_block(rest: &str) -> Vec<u8> {
    let data: Vec<&str> = rest
        .lines()
        .map(str::trim)
        .take_while(|line| *line != END)
        .filter(|line| !line.is_empty() && !line.contains(':'))
        .collect();
    format!("{BEGIN}\n\n{}\n{END}\n", data.join("\n")).into_bytes()
}

impl Keyring {
    /// Returns the built-in archive keys for Debian 12 and 13.
    ///
    /// # Errors
    /// Returns [`KeyringError`] if the embedded keys do not match their pinned fingerprints.
    pub fn builtin() -> Result<Self, KeyringError> {
        let mut keys = Vec::new();
        for (armored, pinned) in BUILTIN {
            for key in Self::from_armored(armored.as_bytes())?.keys {
                let found = PgpFingerprint::of(&key.primary_key);
                if found.as_str() != pinned {
                    return Err(KeyringError::Pin { found, pinned });
                }
                keys.push(key);
            }
        }
        Ok(Self { keys })
    }

    /// Parses user-supplied keys in the format of `gpg --armor --export`. All of them are trusted.
    pub fn from_armored(bytes: &[u8]) -> Result<Self, KeyringError> {
        let malformed = |error: pgp::errors::Error| KeyringError::Malformed(error.to_string());
        let (parsed, _) = SignedPublicKey::from_armor_many_buf(bytes).map_err(malformed)?;
        let keys = parsed.collect::<Result<Vec<_>, _>>().map_err(malformed)?;
        if keys.is_empty() {
            return Err(KeyringError::Empty);
        }
        Ok(Self { keys })
    }

    /// Parses keys as repository vendors publish them: binary (`.gpg`), or any number of armoured
    /// blocks. Unreadable keys, such as those of an obsolete type, are skipped.
    ///
    /// # Errors
    /// Returns [`KeyringError::Empty`] if no key is found.
    pub fn from_any(bytes: &[u8]) -> Result<Self, KeyringError> {
        let text = std::str::from_utf8(bytes).unwrap_or_default();
        let blocks: Vec<Vec<u8>> = if text.contains(BEGIN) {
            text.split(BEGIN).skip(1).map(plain_block).collect()
        } else {
            vec![bytes.to_vec()]
        };
        let mut keys = Vec::new();
        for block in &blocks {
            if let Ok((parsed, _)) = SignedPublicKey::from_reader_many_buf(block.as_slice()) {
                keys.extend(parsed.flatten());
            }
        }
        if keys.is_empty() {
            Err(KeyringError::Empty)
        } else {
            Ok(Self { keys })
        }
    }

    /// The fingerprints of the primary keys.
    pub fn fingerprints(&self) -> impl Iterator<Item = PgpFingerprint> {
        self.keys
            .iter()
            .map(|key| PgpFingerprint::of(&key.primary_key))
    }

    /// Finds the key that issued a signature, whether or not it may sign.
    pub(super) fn find_issuer(
        &self,
        signature: &Signature,
    ) -> Option<(&SignedPublicKey, PgpSigner<'_>)> {
        self.keys.iter().find_map(|key| {
            if is_issuer(&key.primary_key, signature) {
                return Some((key, PgpSigner::Primary(&key.primary_key)));
            }
            let sub = key
                .public_subkeys
                .iter()
                .find(|sub| is_issuer(&sub.key, signature))?;
            Some((key, PgpSigner::Sub(sub)))
        })
    }

    /// Returns every key that may sign at `now`, with the fingerprint of its primary key.
    pub(super) fn valid_signers(&self, now: Epoch) -> Vec<(PgpFingerprint, PgpSigner<'_>)> {
        let mut signers = Vec::new();
        for key in &self.keys {
            let Some(own) = current_self_signature(key, now) else {
                continue;
            };
            let fingerprint = PgpFingerprint::of(&key.primary_key);
            if own.key_flags().sign() {
                signers.push((fingerprint.clone(), PgpSigner::Primary(&key.primary_key)));
            }
            for sub in &key.public_subkeys {
                if may_sign(&key.primary_key, sub, now) {
                    signers.push((fingerprint.clone(), PgpSigner::Sub(sub)));
                }
            }
        }
        signers
    }
}

fn is_issuer(key: &impl KeyDetails, signature: &Signature) -> bool {
    signature.issuer_fingerprint().contains(&&key.fingerprint())
        || signature.issuer_key_id().contains(&&key.legacy_key_id())
}

/// Returns the fault if `signer` or its primary key is revoked or has expired at `now`.
pub(super) fn key_fault(
    key: &SignedPublicKey,
    signer: PgpSigner<'_>,
    now: Epoch,
) -> Option<SignatureFault> {
    let primary = &key.primary_key;
    let sub = match signer {
        PgpSigner::Primary(_) => None,
        PgpSigner::Sub(sub) => Some(sub),
    };
    if is_revoked(key) || sub.is_some_and(|sub| is_subkey_revoked(primary, sub)) {
        return Some(SignatureFault::KeyRevoked);
    }
    let ends = [
        newest_self_signature(key, now).and_then(|statement| expiry_time(primary, statement)),
        sub.and_then(|sub| expiry_time(&sub.key, newest_binding(primary, sub, now)?)),
    ];
    let end = ends
        .into_iter()
        .flatten()
        .min()
        .filter(|end| *end <= now.seconds())?;
    Epoch::try_from(end).ok().map(SignatureFault::KeyExpired)
}

/// Returns the newest valid self-signature of a primary key at `now`. Returns `None` if there is
/// none, or if the key is revoked, expired or not yet created.
fn current_self_signature(key: &SignedPublicKey, now: Epoch) -> Option<&Signature> {
    newest_self_signature(key, now)
        .filter(|newest| !is_revoked(key) && is_unexpired(&key.primary_key, newest, now))
}

/// Whether the key is revoked. The revocation date is ignored, because the key may have leaked.
fn is_revoked(key: &SignedPublicKey) -> bool {
    let revocations = &key.details.revocation_signatures;
    revocations
        .iter()
        .any(|sig| sig.verify_key(&key.primary_key).is_ok())
}

fn newest_self_signature(key: &SignedPublicKey, now: Epoch) -> Option<&Signature> {
    let primary = &key.primary_key;
    let details = &key.details;
    let direct = details
        .direct_signatures
        .iter()
        .filter(|sig| sig.typ() == Some(SignatureType::Key) && sig.verify_key(primary).is_ok());
    let users = details.users.iter().flat_map(|user| {
        let own = |sig: &&Signature| {
            sig.verify_certification(primary, Tag::UserId, &user.id)
                .is_ok()
        };
        let revoked = user
            .signatures
            .iter()
            .filter(own)
            .any(|sig| sig.typ() == Some(SignatureType::CertRevocation));
        user.signatures
            .iter()
            .filter(move |sig| !revoked && sig.is_certification() && own(sig))
    });
    direct
        .chain(users)
        .filter(|sig| in_force(sig, now))
        .max_by_key(|sig| sig.created())
}

/// Whether a subkey may sign at `now`: its newest valid binding allows signing and has a valid
/// back-signature (RFC 9580, 5.2.1.9), and the subkey is neither revoked nor expired.
fn may_sign(primary: &PublicKey, sub: &SignedPublicSubKey, now: Epoch) -> bool {
    if is_subkey_revoked(primary, sub) {
        return false;
    }
    newest_binding(primary, sub, now).is_some_and(|binding| {
        let agreed = binding
            .embedded_signature()
            .is_some_and(|back| back.verify_primary_key_binding(&sub.key, primary).is_ok());
        binding.key_flags().sign() && agreed && is_unexpired(&sub.key, binding, now)
    })
}

fn is_subkey_revoked(primary: &PublicKey, sub: &SignedPublicSubKey) -> bool {
    sub.signatures.iter().any(|sig| {
        sig.typ() == Some(SignatureType::SubkeyRevocation)
            && sig.verify_subkey_binding(primary, &sub.key).is_ok()
    })
}

fn newest_binding<'a>(
    primary: &PublicKey,
    sub: &'a SignedPublicSubKey,
    now: Epoch,
) -> Option<&'a Signature> {
    sub.signatures
        .iter()
        .filter(|sig| sig.typ() == Some(SignatureType::SubkeyBinding) && in_force(sig, now))
        .filter(|sig| sig.verify_subkey_binding(primary, &sub.key).is_ok())
        .max_by_key(|sig| sig.created())
}

/// Whether a key was created before `now` and has not expired according to `statement`.
fn is_unexpired(key: &impl KeyDetails, statement: &Signature, now: Epoch) -> bool {
    let made = u64::from(key.created_at().as_secs());
    made <= now.seconds() && expiry_time(key, statement).is_none_or(|end| now.seconds() < end)
}

/// Returns the key's expiry as a Unix timestamp.
fn expiry_time(key: &impl KeyDetails, statement: &Signature) -> Option<u64> {
    let lifetime = statement.key_expiration_time()?.as_secs()?;
    Some(u64::from(key.created_at().as_secs()) + u64::from(lifetime))
}

/// Whether a signature was made before `now`, has not expired, and has no unknown critical
/// subpackets (RFC 9580, 5.2.3.7).
pub(super) fn in_force(sig: &Signature, now: Epoch) -> bool {
    let Some(made) = sig.created().map(Timestamp::as_secs) else {
        return false;
    };
    let made = u64::from(made);
    let lifetime = sig.signature_expiration_time().and_then(|d| d.as_secs());
    let understood = sig.config().is_some_and(|config| {
        config.hashed_subpackets().all(|packet| {
            let unknown = matches!(
                packet.data,
                SubpacketData::Experimental(..) | SubpacketData::Other(..)
            );
            !(packet.is_critical && unknown)
        })
    });
    understood
        && made <= now.seconds()
        && lifetime.is_none_or(|lifetime| now.seconds() < made + u64::from(lifetime))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn parses_vendor_key_files() {
        let [first, second] = [BUILTIN[0], BUILTIN[3]];
        let count = |bytes: &[u8]| Keyring::from_any(bytes).unwrap().fingerprints().count();
        // Grafana's file has several blocks; MySQL's has no blank line before the data.
        assert_eq!(count(format!("{}{}", first.0, second.0).as_bytes()), 2);
        let joined = first.0.replace("\n\n", "\n");
        assert_ne!(joined, first.0);
        assert_eq!(count(joined.as_bytes()), 1);
        for bad in ["", "<html>404</html>", BEGIN] {
            let read = Keyring::from_any(bad.as_bytes());
            assert_matches!(read, Err(KeyringError::Empty), "{bad}");
        }
    }
}
