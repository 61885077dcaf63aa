//! Secrets that a cluster had before its current one.
//!
//! Some keys cannot change at the moment when the secret does, such as a password that a database has
//! stored. They are still derived from the former secret, until their generation is increased.

use crate::{ClusterSecret, KeptKey, KeyLabel};
use imgbuild_base::Digest;
use serde::{Deserialize, Serialize};

/// A replaced secret, as the lock records it. Only its successor can decrypt it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FormerSecret {
    pub fingerprint: String,
    /// The secret, XORed with 32 bytes that its successor derives for this fingerprint alone.
    encrypted: Digest,
    pub keeps: Vec<KeptKey>,
}

impl ClusterSecret {
    /// Encrypts this secret for `successor`.
    pub fn retire(&self, successor: &Self, keeps: Vec<KeptKey>) -> FormerSecret {
        let fingerprint = self.fingerprint().to_string();
        let encrypted = successor.apply_pad(&fingerprint, &self.clone().into_bytes());
        FormerSecret {
            fingerprint,
            encrypted: Digest::from_bytes(encrypted),
            keeps,
        }
    }

    /// Decrypts the former secrets, which are listed oldest first. Returns `None` if one of them does
    /// not match its fingerprint.
    pub fn with_former(mut self, all: &[FormerSecret]) -> Option<Self> {
        if let Some((last, earlier)) = all.split_last() {
            let secret =
                Self::from_bytes(self.apply_pad(&last.fingerprint, last.encrypted.as_bytes()));
            if secret.fingerprint().to_string() != last.fingerprint {
                return None;
            }
            self.former = Some((Box::new(secret.with_former(earlier)?), last.keeps.clone()));
        }
        Some(self)
    }

    /// Returns the secret that `key` is derived from.
    pub fn source_of(&self, key: &KeptKey) -> &Self {
        match &self.former {
            Some((former, keeps)) if keeps.contains(key) => former.source_of(key),
            _ => self,
        }
    }

    /// Iterates over this secret and the former ones, newest first.
    pub fn history(&self) -> impl Iterator<Item = &Self> {
        std::iter::successors(Some(self), |secret| Some(&*secret.former.as_ref()?.0))
    }

    fn apply_pad(&self, fingerprint: &str, bytes: &[u8; 32]) -> [u8; 32] {
        let pad = self.expand::<32>("former secret", &KeyLabel::new([fingerprint]));
        std::array::from_fn(|at| bytes[at] ^ pad[at])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_outlast_several_replacements() {
        let [first, second, third] = [1, 2, 3].map(|byte| ClusterSecret::from_bytes([byte; 32]));
        let former = [
            first.retire(&second, vec![KeptKey::MachineId, KeptKey::Authority(1)]),
            second.retire(&third, vec![KeptKey::MachineId, KeptKey::Authority(2)]),
        ];
        let current = third.clone().with_former(&former).unwrap();
        for (key, source) in [
            (KeptKey::MachineId, &first),
            (KeptKey::Authority(2), &second),
            (KeptKey::Authority(3), &third),
        ] {
            assert_eq!(current.source_of(&key).fingerprint(), source.fingerprint());
        }
        assert!(second.with_former(&former).is_none());
    }

    /// Computed with Python's hmac. A change would make existing locks unreadable.
    #[test]
    fn encryption_is_stable() {
        let [old, new] = [1, 2].map(|byte| ClusterSecret::from_bytes([byte; 32]));
        let encrypted = old.retire(&new, Vec::new()).encrypted.to_string();
        assert_eq!(
            encrypted,
            "d4d637611536a91c7d2b21971c5a9d402732dcc3aab0948bb16dc3d8aa223eb4"
        );
    }
}
