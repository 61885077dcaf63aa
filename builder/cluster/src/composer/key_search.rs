//! Recognises the generations of keys that a node or an admin bundle has.
//!
//! Neither records the numbers. But every generation can be derived from the secret, so a public key
//! identifies its own, also if a released version has written it.

use super::Composer;
use crate::access::host_key;
use crate::{BootKeyGeneration, ComposeNodeError, KeyGenerations, layout};
use imgbuild_base::{AnyError, Digest};
use imgbuild_pki::{BootKeys, HostKey};
use imgbuild_recipe::resolved::{Node, SecureBoot};
use std::collections::BTreeSet;

/// The number of later host keys that are tried: monthly replacements for twenty years.
const HOST_KEY_REACH: u32 = 256;
/// The number of later signing keys that are tried. Each takes about a second to derive.
const SIGNING_KEY_REACH: u32 = 12;

impl Composer<'_> {
    /// Returns the generations in the lock.
    pub const fn keys(&self) -> KeyGenerations {
        self.issuance.keys
    }

    /// Returns the lock's keys with the latest later host key of `node` that `is_used` accepts, if any.
    pub fn find_later_host_key(
        &self,
        node: &Node,
        is_used: impl Fn(&HostKey) -> bool,
    ) -> Result<Option<KeyGenerations>, ComposeNodeError> {
        let (mut keys, mut found) = (self.issuance.keys, None);
        // The generations in use are consecutive, so a current lock needs only two attempts.
        for _ in 0..=HOST_KEY_REACH {
            if is_used(&host_key(self.secret, node, keys.ssh.current)?) {
                found = Some(keys);
            } else if found.is_some() {
                break;
            }
            keys = keys.with_new_leaves();
        }
        Ok(found.filter(|keys| *keys != self.issuance.keys))
    }

    /// Returns `keys` with the earliest stage at which exactly the CAs with the key IDs `trusted` are
    /// trusted. Earlier CAs than the lock's are not recognised.
    pub fn find_trusted_stage(
        &self,
        keys: KeyGenerations,
        trusted: &BTreeSet<String>,
    ) -> Result<Option<KeyGenerations>, ComposeNodeError> {
        let locked = self.issuance.keys;
        let known = locked.trusted().zip(&self.trusted);
        let known = known.filter(|(_, ca)| trusted.contains(&ca.key().short()));
        let mut found: Vec<u32> = known.map(|(generation, _)| generation).collect();
        // Each new CA comes with new host keys, except on nodes of the first versions.
        let next = locked.trusted().max().unwrap_or(locked.authority) + 1;
        for generation in next..=next + keys.ssh.current.saturating_sub(locked.ssh.current) {
            if found.len() == trusted.len() {
                break;
            }
            let ca =
                layout::derive_authority(self.recipe, self.secret, self.issuance.from, generation)?;
            if trusted.contains(&ca.certificate().key().short()) {
                found.push(generation);
            }
        }
        let stage = |authority, other| {
            let found = KeyGenerations {
                authority,
                other: Some(other),
                clients: None,
                ..keys
            };
            found.retire_own_authority(self.own_generation)
        };
        Ok(match found[..] {
            _ if found.len() < trusted.len() => None,
            [only] => Some(stage(only, only)),
            [old, new] => Some(stage(old, new)),
            _ => None,
        })
    }

    /// Returns the generation of the signing key with the digest `signer`, if it is later than the lock's.
    /// It counts as unfinished, because the firmware may still trust its predecessor.
    pub fn find_later_signer(&self, signer: Digest) -> Result<Option<BootKeyGeneration>, AnyError> {
        if !matches!(
            self.recipe.image.secure_boot,
            SecureBoot::Own { files: None }
        ) {
            return Ok(None);
        }
        let locked = self.issuance.keys.boot.unwrap_or_default();
        let oldest = locked.replaced.saturating_sub(locked.unfinished.into());
        for replaced in oldest..=locked.replaced + SIGNING_KEY_REACH {
            if BootKeys::derive(self.secret, &self.recipe.cluster.name, replaced)?.signer()
                == signer
            {
                return Ok((replaced > locked.replaced).then_some(BootKeyGeneration {
                    replaced,
                    unfinished: true,
                }));
            }
        }
        Ok(None)
    }
}
