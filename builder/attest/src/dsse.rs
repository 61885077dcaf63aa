//! Signed statements in a Dead Simple Signing Envelope (DSSE 1.0.2, secure-systems-lab).

use crate::sign::{PublicKey, SigningKey};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};

/// The media type of an in-toto statement (in-toto attestation framework, "Envelope").
pub const IN_TOTO: &str = "application/vnd.in-toto+json";

/// A payload and its signatures. An envelope without signatures proves nothing, but lets readers
/// handle signed and unsigned releases with one format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Envelope {
    payload: String,
    payload_type: String,
    signatures: Vec<EnvelopeSignature>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct EnvelopeSignature {
    /// The minisign key ID, as minisign prints it. This is an unauthenticated hint.
    keyid: String,
    /// The Ed25519 signature in base64.
    sig: String,
}

impl EnvelopeSignature {
    fn is_valid(&self, bytes: &[u8], key: &PublicKey) -> bool {
        let signature = STANDARD.decode(&self.sig);
        signature.is_ok_and(|signature| key.verify_bare(bytes, &signature))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum EnvelopeError {
    #[error("not a DSSE envelope: {0}")]
    Format(#[from] serde_json::Error),
    #[error("its payload is not base64")]
    Base64,
    #[error("its payload is {0:?}, expected {IN_TOTO}")]
    Type(String),
    #[error("it is not signed by the key {0}")]
    Unsigned(crate::sign::KeyId),
}

impl Envelope {
    /// Wraps a statement in an envelope, signing it if a key is given.
    pub fn seal(statement: &[u8], key: Option<&SigningKey>) -> Self {
        let signature = key.map(|key| EnvelopeSignature {
            keyid: key.id().to_string(),
            sig: STANDARD.encode(key.sign_bare(&signed_bytes(IN_TOTO, statement))),
        });
        Self {
            payload: STANDARD.encode(statement),
            payload_type: IN_TOTO.to_owned(),
            signatures: signature.into_iter().collect(),
        }
    }

    /// Like [`Self::seal`], with the signature in somebody else's envelope. The result is unsigned unless
    /// `key` has signed this very statement there.
    pub fn seal_like(statement: &[u8], other: &[u8], key: &PublicKey) -> Self {
        let other = serde_json::from_slice::<Self>(other).map(|other| other.signatures);
        let bytes = signed_bytes(IN_TOTO, statement);
        let mut signatures = other.unwrap_or_default().into_iter();
        let signature = signatures.find(|signature| signature.is_valid(&bytes, key));
        Self {
            signatures: Vec::from_iter(signature.map(|signature| EnvelopeSignature {
                keyid: key.id().to_string(),
                ..signature
            })),
            ..Self::seal(statement, None)
        }
    }

    /// Serialises the envelope as one newline-terminated line of JSON, as in an in-toto bundle.
    ///
    /// # Errors
    /// Cannot fail in practice, since all fields are strings.
    pub fn to_line(&self) -> serde_json::Result<String> {
        Ok(serde_json::to_string(self)? + "\n")
    }

    /// Extracts the statement from an envelope. If `key` is given, the envelope must be signed by
    /// it.
    pub fn open(text: &[u8], key: Option<&PublicKey>) -> Result<Vec<u8>, EnvelopeError> {
        let envelope: Self = serde_json::from_slice(text)?;
        let payload = STANDARD
            .decode(&envelope.payload)
            .map_err(|_| EnvelopeError::Base64)?;
        if envelope.payload_type != IN_TOTO {
            return Err(EnvelopeError::Type(envelope.payload_type));
        }
        let Some(key) = key else {
            return Ok(payload);
        };
        let bytes = signed_bytes(&envelope.payload_type, &payload);
        if (envelope.signatures.iter()).any(|signature| signature.is_valid(&bytes, key)) {
            Ok(payload)
        } else {
            Err(EnvelopeError::Unsigned(key.id()))
        }
    }
}

/// Returns the bytes to sign: the length-prefixed type and payload ("pre-authentication encoding").
fn signed_bytes(kind: &str, payload: &[u8]) -> Vec<u8> {
    let mut bytes = format!("DSSEv1 {} {kind} {} ", kind.len(), payload.len()).into_bytes();
    bytes.extend_from_slice(payload);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn key() -> SigningKey {
        let pair = minisign::KeyPair::generate_unencrypted_keypair(minisign::KeyAlgorithm::Ed25519)
            .unwrap();
        let text = pair.sk.to_box(None).unwrap().into_string();
        SigningKey::read(&text, None).unwrap()
    }

    #[test]
    fn encoding_matches_the_specification() {
        // The example from the protocol specification.
        let bytes = signed_bytes("http://example.com/HelloWorld", b"hello world");
        assert_eq!(
            bytes,
            b"DSSEv1 29 http://example.com/HelloWorld 11 hello world"
        );
    }

    #[test]
    fn envelope_verifies_only_with_the_signing_key() {
        let (key, other) = (key(), key());
        let line = Envelope::seal(b"{}", Some(&key)).to_line().unwrap();
        let open = |key: &SigningKey| Envelope::open(line.as_bytes(), Some(&key.public()));
        assert_eq!(open(&key).unwrap(), b"{}");
        assert_matches!(open(&other), Err(EnvelopeError::Unsigned(_)));
        let changed = line.replace(&STANDARD.encode("{}"), &STANDARD.encode("[]"));
        assert_matches!(
            Envelope::open(changed.as_bytes(), Some(&key.public())),
            Err(EnvelopeError::Unsigned(_))
        );
        assert_eq!(Envelope::open(changed.as_bytes(), None).unwrap(), b"[]");
    }

    #[test]
    fn takes_over_a_signature_only_for_the_same_statement() {
        let key = key();
        let first = Envelope::seal(b"{}", Some(&key));
        let line = first.to_line().unwrap();
        let again = |statement| Envelope::seal_like(statement, line.as_bytes(), &key.public());
        assert_eq!(again(b"{}"), first);
        assert_eq!(again(b"[]"), Envelope::seal(b"[]", None));
    }

    #[test]
    fn unsigned_envelope_opens_only_without_a_key() {
        let line = Envelope::seal(b"{}", None).to_line().unwrap();
        assert_eq!(Envelope::open(line.as_bytes(), None).unwrap(), b"{}");
        let strict = Envelope::open(line.as_bytes(), Some(&key().public()));
        assert_matches!(strict, Err(EnvelopeError::Unsigned(_)));
        assert_matches!(Envelope::open(b"{}", None), Err(EnvelopeError::Format(_)));
    }
}
