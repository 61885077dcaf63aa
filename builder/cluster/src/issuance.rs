//! From when on certificates hold, and which of the keys that follow from a cluster's secret are in use.

use imgbuild_base::Epoch;
use serde::{Deserialize, Serialize};

/// Which keys are in use. All of them follow from the secret, so that rotating them takes no more than
/// other numbers here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyGenerations {
    /// How often the keys of members and clients have been rotated. It is added to `pki.generation` of
    /// the recipe.
    pub exchanged: u32,
    /// The authority that signs, counted from 1.
    pub authority: u32,
    /// The other one, while an authority follows another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other: Option<u32>,
    /// The authority that signs for clients, where the members' certificates are still of the old one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<u32>,
    /// The signing key of Secure Boot, unless it is the first one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<BootKeyGeneration>,
    /// The nodes' ssh host keys, unless they are the first ones.
    #[serde(default, skip_serializing_if = "HostKeyGenerations::is_first")]
    pub ssh: HostKeyGenerations,
}

/// The generations of ssh host keys, counted from 0. Like certificates, replaced keys are accepted until the CA has
/// been replaced too: a node that was offline, or has rolled back, still has one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HostKeyGenerations {
    /// The generation in new node layers.
    pub current: u32,
    /// The oldest generation that is accepted.
    pub oldest: u32,
}

impl HostKeyGenerations {
    fn is_first(&self) -> bool {
        *self == Self::default()
    }

    pub fn accepted(self) -> impl Iterator<Item = u32> {
        (self.oldest..=self.current).rev()
    }

    pub const fn current_only(self) -> Self {
        Self {
            oldest: self.current,
            ..self
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootKeyGeneration {
    /// How often the key was replaced.
    pub replaced: u32,
    /// Whether some node's firmware may still trust the previous one.
    pub unfinished: bool,
}

/// How far members and clients have come from one authority to another. A holder of the client files
/// of a step works with members of the step before and of all that follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exchange {
    Settled,
    /// Members learn to trust the new one as well.
    Introduced,
    /// All of them do. Clients get certificates of the new one, and trust both.
    Offered,
    /// Members show certificates of the new one.
    Switched,
    /// Members learn to trust the new one alone.
    Withdrawn,
}

impl Default for KeyGenerations {
    fn default() -> Self {
        Self {
            exchanged: 0,
            authority: 1,
            other: None,
            clients: None,
            boot: None,
            ssh: HostKeyGenerations::default(),
        }
    }
}

impl KeyGenerations {
    /// The same with new TLS keys for members and clients, and new ssh host keys.
    #[must_use]
    pub fn with_new_leaves(self) -> Self {
        Self {
            exchanged: self.exchanged + 1,
            ssh: HostKeyGenerations {
                current: self.ssh.current + 1,
                ..self.ssh
            },
            ..self
        }
    }

    /// The stage of the CA's rotation.
    #[must_use]
    pub fn exchange(self) -> Exchange {
        match self.other {
            None => Exchange::Settled,
            Some(other) if other > self.authority => match self.clients {
                None => Exchange::Introduced,
                Some(_) => Exchange::Offered,
            },
            Some(other) if other < self.authority => Exchange::Switched,
            Some(_) => Exchange::Withdrawn,
        }
    }

    /// The next step from one authority to another. All members must have taken one before the first
    /// takes the next. After the last, there is one authority again.
    #[must_use]
    pub fn next_authority(self) -> Self {
        let new = self.other.unwrap_or(self.authority + 1);
        let (authority, other, clients) = match self.exchange() {
            Exchange::Settled => (self.authority, Some(new), None),
            Exchange::Introduced => (self.authority, Some(new), Some(new)),
            Exchange::Offered => (new, Some(self.authority), None),
            Exchange::Switched => (self.authority, Some(self.authority), None),
            Exchange::Withdrawn => (self.authority, None, None),
        };
        Self {
            authority,
            other,
            clients,
            ..self
        }
    }

    /// The authority that signs for clients elsewhere.
    pub(crate) fn for_clients(self) -> u32 {
        self.clients.unwrap_or(self.authority)
    }

    /// The authorities that are trusted.
    pub(crate) fn trusted(self) -> impl Iterator<Item = u32> {
        let other = self.other.filter(|other| *other != self.authority);
        let mut trusted: Vec<u32> = other.into_iter().chain([self.authority]).collect();
        // In a fixed order, so that equal content gives equal files.
        trusted.sort_unstable();
        trusted.into_iter()
    }
}

/// With what certificates are made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Issuance {
    /// From when on they hold.
    pub from: Epoch,
    pub keys: KeyGenerations,
}

impl From<Epoch> for Issuance {
    /// With a cluster's first keys.
    fn from(from: Epoch) -> Self {
        Self {
            from,
            keys: KeyGenerations::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In every step members know the authority of each other's certificates, and of those that clients
    /// got in this step or the one before.
    #[test]
    fn an_authority_follows_another_in_steps_that_share_one() {
        let mut keys = KeyGenerations::default();
        let mut steps = Vec::new();
        for _ in 0..5 {
            let before = keys;
            let trusted_before: Vec<u32> = keys.trusted().collect();
            keys = keys.next_authority();
            let trusted: Vec<u32> = keys.trusted().collect();
            for signing in [keys.authority, keys.for_clients()] {
                assert!(trusted_before.contains(&signing), "unknown to the others");
            }
            assert!(trusted.contains(&before.for_clients()));
            steps.push((keys.exchange(), keys.authority, keys.for_clients(), trusted));
        }
        assert_eq!(
            steps,
            [
                (Exchange::Introduced, 1, 1, vec![1, 2]),
                (Exchange::Offered, 1, 2, vec![1, 2]),
                (Exchange::Switched, 2, 2, vec![1, 2]),
                (Exchange::Withdrawn, 2, 2, vec![2]),
                (Exchange::Settled, 2, 2, vec![2]),
            ]
        );
    }

    /// Releases before had neither `clients` nor a step between the first two.
    #[test]
    fn what_an_older_release_began_goes_on() {
        let keys = |authority, other| KeyGenerations {
            authority,
            other: Some(other),
            ..KeyGenerations::default()
        };
        assert_eq!(keys(1, 2).exchange(), Exchange::Introduced);
        let keys = keys(2, 1);
        assert_eq!(keys.exchange(), Exchange::Switched);
        assert_eq!(keys.next_authority().exchange(), Exchange::Withdrawn);
    }
}
