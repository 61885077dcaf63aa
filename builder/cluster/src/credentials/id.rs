//! Identifies a credential without helping anyone to guess it.

use imgbuild_pki::{ClusterSecret, KeyLabel};
use serde::{Deserialize, Serialize};

/// 64 bits. A collision would only refuse a deploy.
const DIGITS: usize = 16;

/// `COUNT-DIGITS`: a digest of the credential that is keyed with each of the cluster's COUNT secrets in
/// turn, the oldest first. So a guess needs the newest secret, and an ID can follow a replacement of the
/// secret without its credential.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CredentialId(String);

impl CredentialId {
    pub(super) fn new(secret: &ClusterSecret, name: &str, value: &[u8]) -> Self {
        let first = secret.history().last().unwrap_or(secret);
        let digest = first.keyed_digest(&KeyLabel::new(["credential", name]), value);
        Self(format!("1-{:.DIGITS$}", digest.to_string())).bring_forward(secret)
    }

    /// Returns the ID that the same credential has under `secret`.
    #[must_use]
    pub fn bring_forward(&self, secret: &ClusterSecret) -> Self {
        let parts = self.0.split_once('-');
        let parsed = parts.and_then(|(count, digits)| Some((count.parse::<usize>().ok()?, digits)));
        let Some((count, digits)) = parsed else {
            return self.clone();
        };
        let history = Vec::from_iter(secret.history());
        let later = history.iter().rev().skip(count);
        let digits = later.fold(digits.to_owned(), |digits, secret| {
            let digest = secret.keyed_digest(&KeyLabel::new(["credential"]), digits.as_bytes());
            format!("{:.DIGITS$}", digest.to_string())
        });
        Self(format!("{}-{digits}", count.max(history.len())))
    }

    /// Parses the IDs in a generation's list.
    pub fn parse_all(text: &str) -> impl Iterator<Item = Self> {
        let is_plain = |id: &&str| {
            id.chars()
                .all(|char| char == '-' || char.is_ascii_hexdigit())
        };
        let ids = text.split(',').filter(|id| !id.is_empty()).filter(is_plain);
        ids.map(|id| Self(id.to_owned()))
    }

    /// The reverse of [`Self::parse_all`].
    pub fn join<'a>(ids: impl IntoIterator<Item = &'a Self>) -> String {
        Vec::from_iter(ids.into_iter().map(|id| id.0.as_str())).join(",")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_follows_the_secret_and_needs_its_newest_form() {
        let [first, second, third] = [1, 2, 3].map(|byte| ClusterSecret::from_bytes([byte; 32]));
        let second = second.replacing(first.clone(), Vec::new());
        let third = third.replacing(second.clone(), Vec::new());
        let id = |secret| CredentialId::new(secret, "the password of root", b"hunter2");
        for older in [&first, &second, &third] {
            assert_eq!(id(older).bring_forward(&third), id(&third));
        }
        assert_ne!(id(&first).0[2..], id(&second).0[2..]);
        assert_ne!(
            id(&third),
            CredentialId::new(&third, "the password of root", b"hunter3")
        );
        let ids = [id(&first), id(&third)];
        assert!(CredentialId::parse_all(&CredentialId::join(&ids)).eq(ids));
    }
}
