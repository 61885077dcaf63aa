//! A minimal single-key SSH agent, which lets ssh log in without the key being written to a file
//! (<https://datatracker.ietf.org/doc/draft-ietf-sshm-ssh-agent/>).

use crate::{HostKey, PrivateKeyError};
use ed25519_dalek::{Signer as _, SigningKey};

/// The only supported key type.
const ED25519: &[u8] = b"ssh-ed25519";

const FAILURE: u8 = 5;
const REQUEST_IDENTITIES: u8 = 11;
const IDENTITIES_ANSWER: u8 = 12;
const SIGN_REQUEST: u8 = 13;
const SIGN_RESPONSE: u8 = 14;

/// An SSH agent with one Ed25519 key. It cannot be printed by accident.
pub struct SshAgent {
    key: SigningKey,
}

impl SshAgent {
    /// Creates an agent that signs with `key`.
    ///
    /// # Errors
    /// Returns [`PrivateKeyError::Encoding`] if the key is malformed, which cannot happen for keys
    /// from this crate.
    pub fn new(key: &HostKey) -> Result<Self, PrivateKeyError> {
        Ok(Self { key: key.signer()? })
    }

    /// Returns the response to `message`. Neither includes the length prefix.
    pub fn answer(&self, message: &[u8]) -> Vec<u8> {
        let answer = match message.split_first() {
            Some((&REQUEST_IDENTITIES, _)) => Some(self.list_identities()),
            Some((&SIGN_REQUEST, rest)) => self.sign(rest),
            // Extensions and requests to add or remove keys are not supported.
            _ => None,
        };
        answer.unwrap_or_else(|| vec![FAILURE])
    }

    fn encode_public_key(&self) -> Vec<u8> {
        let key = self.key.verifying_key();
        [encode_string(ED25519), encode_string(key.as_bytes())].concat()
    }

    fn list_identities(&self) -> Vec<u8> {
        let count = 1_u32.to_be_bytes();
        let comment = encode_string(b"imgbuild");
        [
            &[IDENTITIES_ANSWER],
            &count[..],
            &encode_string(&self.encode_public_key()),
            &comment,
        ]
        .concat()
    }

    fn sign(&self, request: &[u8]) -> Option<Vec<u8>> {
        let (key, rest) = read_string(request)?;
        let (data, _flags) = read_string(rest)?;
        let signature = self.key.sign(data).to_bytes();
        let signature = [encode_string(ED25519), encode_string(&signature)].concat();
        (key == self.encode_public_key())
            .then(|| [&[SIGN_RESPONSE], &encode_string(&signature)[..]].concat())
    }
}

/// Encodes a length-prefixed SSH string (RFC 4251, section 5).
fn encode_string(bytes: &[u8]) -> Vec<u8> {
    // Keys, signatures and names are short.
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    [&length.to_be_bytes(), bytes].concat()
}

/// Decodes a length-prefixed SSH string and returns it with the remaining input.
fn read_string(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    rest.split_at_checked(u32::from_be_bytes(*length) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClusterSecret, KeyLabel};

    fn agent(byte: u8) -> SshAgent {
        let secret = ClusterSecret::from_bytes([byte; 32]);
        let key = HostKey::derive(&secret, &KeyLabel::new(["deploy"]), "x").unwrap();
        SshAgent::new(&key).unwrap()
    }

    #[test]
    fn signs_only_with_its_own_key() {
        let (ours, other) = (agent(1), agent(2));
        let ask = |key: &[u8]| {
            [
                &[SIGN_REQUEST],
                &encode_string(key)[..],
                &encode_string(b"data"),
                &[0; 4],
            ]
            .concat()
        };
        assert_eq!(
            ours.answer(&ask(&ours.encode_public_key()))[0],
            SIGN_RESPONSE
        );
        assert_eq!(ours.answer(&ask(&other.encode_public_key())), [FAILURE]);
    }

    #[test]
    fn rejects_unknown_and_truncated_requests() {
        let ours = agent(1);
        let cut_off = [SIGN_REQUEST, 0, 0, 0, 9, 1];
        for message in [&[][..], &[27, 1], &[SIGN_REQUEST], &cut_off] {
            assert_eq!(ours.answer(message), [FAILURE], "{message:?}");
        }
        assert_eq!(ours.answer(&[REQUEST_IDENTITIES])[0], IDENTITIES_ANSWER);
    }
}
