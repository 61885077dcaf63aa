//! The start of certificate validity, and the active generations of the keys derived from a
//! cluster's secret.

use imgbuild_base::Epoch;
use imgbuild_pki::KeptKey;
use serde::{Deserialize, Serialize};

/// The active key generations. All keys are derived from the secret, so rotating them only changes
/// these numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyGenerations {
    /// Number of rotations of the member and client keys. Added to the recipe's `pki.generation`.
    pub exchanged: u32,
    /// Generation of the signing CA, starting at 1.
    pub authority: u32,
    /// Generation of the second CA during a rotation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other: Option<u32>,
    /// Generation of the CA that signs for clients while members still use the old one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<u32>,
    /// Whether a derived CA has replaced the owner's, which the recipe may still name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replaced_own: bool,
    /// Generation of the Secure Boot signing key, or `None` for the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<BootKeyGeneration>,
    /// The generations of the nodes' ssh host keys. Omitted until the first rotation.
    #[serde(default, skip_serializing_if = "HostKeyGenerations::is_first")]
    pub ssh: HostKeyGenerations,
}

/// The generations of ssh host keys, counted from 0. Like certificates, old keys are accepted until
/// the CA has been replaced too, because a node that was offline or has rolled back still uses one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HostKeyGenerations {
    /// The generation used for new node layers.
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
    /// Number of times the key was replaced.
    pub replaced: u32,
    /// Whether a node's firmware may still trust the previous key.
    pub unfinished: bool,
}

/// The stage of a CA rotation. Client files from one stage work with members in the previous stage
/// and all later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RotationStage {
    Settled,
    /// Members start to trust the new CA as well.
    Introduced,
    /// All members trust the new CA. Clients get certificates from it and trust both.
    Offered,
    /// Members present certificates from the new CA.
    Switched,
    /// Members stop trusting the old CA.
    Withdrawn,
}

impl Default for KeyGenerations {
    fn default() -> Self {
        Self {
            exchanged: 0,
            authority: 1,
            other: None,
            clients: None,
            replaced_own: false,
            boot: None,
            ssh: HostKeyGenerations::default(),
        }
    }
}

impl KeyGenerations {
    /// Returns a copy with new TLS keys for members and clients, and new ssh host keys.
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

    /// Returns the stage of the CA rotation.
    pub fn rotation_stage(self) -> RotationStage {
        match self.other {
            None => RotationStage::Settled,
            Some(other) if other > self.authority => match self.clients {
                None => RotationStage::Introduced,
                Some(_) => RotationStage::Offered,
            },
            Some(other) if other < self.authority => RotationStage::Switched,
            Some(_) => RotationStage::Withdrawn,
        }
    }

    /// Advances the CA rotation by one stage. All members must complete a stage before any starts
    /// the next. After the last stage there is a single CA again.
    pub fn next_authority(self) -> Self {
        let new = self.other.unwrap_or(self.authority + 1);
        let (authority, other, clients) = match self.rotation_stage() {
            RotationStage::Settled => (self.authority, Some(new), None),
            RotationStage::Introduced => (self.authority, Some(new), Some(new)),
            RotationStage::Offered => (new, Some(self.authority), None),
            RotationStage::Switched => (self.authority, Some(self.authority), None),
            RotationStage::Withdrawn => (self.authority, None, None),
        };
        Self {
            authority,
            other,
            clients,
            ..self
        }
    }

    /// Returns the generation that the owner's CA stands for, if there is such a CA. Later ones are derived.
    pub fn find_own_authority(self) -> Option<u32> {
        match self.rotation_stage() {
            _ if self.replaced_own => None,
            RotationStage::Withdrawn => None,
            _ => self.trusted().next(),
        }
    }

    /// Records that the owner's CA, of the generation `own`, has been replaced once it is no longer trusted.
    #[must_use]
    pub fn retire_own_authority(self, own: Option<u32>) -> Self {
        let is_retired = own.is_some_and(|own| self.trusted().all(|trusted| trusted != own));
        Self {
            replaced_own: self.replaced_own || is_retired,
            ..self
        }
    }

    /// Returns the generations that were in use when a secret was replaced, from the keys that it `keeps`.
    pub fn from_kept(keeps: &[KeptKey]) -> Self {
        let mut keys = Self::default();
        for key in keeps {
            match *key {
                KeptKey::Authority(generation) => keys.authority = generation,
                KeptKey::HostKey(generation) => keys.ssh.current = keys.ssh.current.max(generation),
                KeptKey::SigningKey(replaced @ 1..) => {
                    keys.boot = Some(BootKeyGeneration {
                        replaced,
                        unfinished: false,
                    });
                }
                _ => {}
            }
        }
        let is_kept = |generation: &u32| keeps.contains(&KeptKey::HostKey(*generation));
        keys.ssh.oldest = (0..=keys.ssh.current).find(is_kept).unwrap_or_default();
        // Both increase together.
        keys.exchanged = keys.ssh.current;
        keys
    }

    /// Orders the stages of all CA rotations. Stages that leave the same files on the nodes are equal.
    fn rank_authority(self) -> (u32, u8) {
        let step = match self.rotation_stage() {
            RotationStage::Switched => 0,
            RotationStage::Withdrawn | RotationStage::Settled => 1,
            RotationStage::Introduced | RotationStage::Offered => 2,
        };
        (self.authority, step)
    }

    fn count_signing_keys(self) -> u32 {
        self.boot.unwrap_or_default().replaced
    }

    /// Names a kind of key that has been replaced further in `other`, if there is one.
    pub fn find_lag(self, other: Self) -> Option<&'static str> {
        if self.rank_authority() < other.rank_authority() {
            Some("the CA")
        } else if self.ssh.current < other.ssh.current {
            Some("the TLS and ssh keys")
        } else if self.count_signing_keys() < other.count_signing_keys() {
            Some("the Secure Boot signing key")
        } else {
            None
        }
    }

    /// Returns the later of the two generations for each kind of key.
    #[must_use]
    pub fn catch_up(self, other: Self) -> Self {
        let choose = |is_behind| if is_behind { other } else { self };
        let current = self.ssh.current.max(other.ssh.current);
        Self {
            exchanged: self.exchanged + (current - self.ssh.current),
            boot: choose(self.count_signing_keys() < other.count_signing_keys()).boot,
            ssh: HostKeyGenerations {
                current,
                oldest: self.ssh.oldest.max(other.ssh.oldest),
            },
            ..choose(self.rank_authority() < other.rank_authority())
        }
    }

    /// Returns the generation of the CA that signs for external clients.
    pub(crate) fn for_clients(self) -> u32 {
        self.clients.unwrap_or(self.authority)
    }

    /// Returns the generations of the trusted CAs.
    pub(crate) fn trusted(self) -> impl Iterator<Item = u32> {
        let mut trusted: Vec<u32> = self
            .other
            .filter(|other| *other != self.authority)
            .into_iter()
            .chain([self.authority])
            .collect();
        // Sort so that the same set always produces identical files.
        trusted.sort_unstable();
        trusted.into_iter()
    }
}

/// Parameters for issuing certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Issuance {
    /// Start of the validity period.
    pub from: Epoch,
    pub keys: KeyGenerations,
}

impl From<Epoch> for Issuance {
    /// Uses a cluster's initial keys.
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

    /// In every stage, members trust the CA of each other's certificates, and of client
    /// certificates from this stage or the previous one.
    #[test]
    fn consecutive_ca_rotation_stages_share_a_trusted_ca() {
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
            steps.push((
                keys.rotation_stage(),
                keys.authority,
                keys.for_clients(),
                trusted,
            ));
        }
        assert_eq!(
            steps,
            [
                (RotationStage::Introduced, 1, 1, vec![1, 2]),
                (RotationStage::Offered, 1, 2, vec![1, 2]),
                (RotationStage::Switched, 2, 2, vec![1, 2]),
                (RotationStage::Withdrawn, 2, 2, vec![2]),
                (RotationStage::Settled, 2, 2, vec![2]),
            ]
        );
    }

    #[test]
    fn earlier_stages_lag_and_catch_up() {
        let mut all = vec![KeyGenerations::default()];
        for _ in 0..2 {
            all.push(all[all.len() - 1].with_new_leaves());
            for _ in 0..5 {
                all.push(all[all.len() - 1].next_authority());
            }
        }
        let on_nodes =
            |keys: KeyGenerations| (keys.authority, Vec::from_iter(keys.trusted()), keys.ssh);
        for (at, &earlier) in all.iter().enumerate() {
            for &later in &all[at..] {
                let differs = on_nodes(earlier) != on_nodes(later);
                assert_eq!(earlier.find_lag(later).is_some(), differs);
                assert_eq!(later.find_lag(earlier), None);
                assert_eq!(on_nodes(earlier.catch_up(later)), on_nodes(later));
                assert_eq!(earlier.catch_up(later).exchanged, later.exchanged);
                assert_eq!(later.catch_up(earlier), later);
            }
        }
    }

    #[test]
    fn own_authority_is_the_old_one_of_a_single_rotation() {
        // A lock may be from a cluster whose derived CA was replaced.
        let mut keys = KeyGenerations {
            authority: 3,
            ..KeyGenerations::default()
        };
        let mut found = Vec::new();
        for _ in 0..8 {
            let own = keys.find_own_authority();
            found.push(own);
            keys = keys.next_authority().retire_own_authority(own);
        }
        assert_eq!(found, [[Some(3); 4], [None; 4]].concat());
    }

    /// Older releases had neither `clients` nor the `Offered` stage.
    #[test]
    fn continues_a_rotation_started_by_an_older_release() {
        let keys = |authority, other| KeyGenerations {
            authority,
            other: Some(other),
            ..KeyGenerations::default()
        };
        assert_eq!(keys(1, 2).rotation_stage(), RotationStage::Introduced);
        let keys = keys(2, 1);
        assert_eq!(keys.rotation_stage(), RotationStage::Switched);
        assert_eq!(
            keys.next_authority().rotation_stage(),
            RotationStage::Withdrawn
        );
    }
}
