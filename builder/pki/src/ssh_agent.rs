//! A minimal SSH agent, which lets ssh log in without the key being written to a file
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

/// An SSH agent with Ed25519 keys. It cannot be printed by accident.
pub struct SshAgent {
    keys: Vec<SigningKey>,
}

impl SshAgent {
    /// Creates an agent that signs with `keys`.
    ///
    /// # Errors
    /// Returns [`PrivateKeyError::Encoding`] if a key is malformed, which cannot happen for keys
    /// from this crate.
    pub fn new(keys: &[HostKey]) -> Result<Self, PrivateKeyError> {
        let keys = keys.iter().map(HostKey::signer).collect::<Result<_, _>>()?;
        Ok(Self { keys })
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

    fn list_identities(&self) -> Vec<u8> {
        let count = u32::try_from(self.keys.len()).unwrap_or(u32::MAX);
        let mut answer = [&[IDENTITIES_ANSWER], &count.to_be_bytes()[..]].concat();
        for key in &self.keys {
            answer.extend(encode_string(&encode_public_key(key)));
            answer.extend(encode_string(b"imgbuild"));
        }
        answer
    }

    fn sign(&self, request: &[u8]) -> Option<Vec<u8>> {
        let (key, rest) = read_string(request)?;
        let (data, _flags) = read_string(rest)?;
        let key = self.keys.iter().find(|it| encode_public_key(it) == key)?;
        let signature = key.sign(data).to_bytes();
        let signature = [encode_string(ED25519), encode_string(&signature)].concat();
        Some([&[SIGN_RESPONSE], &encode_string(&signature)[..]].concat())
    }
}

fn encode_public_key(key: &SigningKey) -> Vec<u8> {
    let key = key.verifying_key();
    [encode_string(ED25519), encode_string(key.as_bytes())].concat()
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
        SshAgent::new(&[key]).unwrap()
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
            ours.answer(&ask(&encode_public_key(&ours.keys[0])))[0],
            SIGN_RESPONSE
        );
        assert_eq!(
            ours.answer(&ask(&encode_public_key(&other.keys[0]))),
            [FAILURE]
        );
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
