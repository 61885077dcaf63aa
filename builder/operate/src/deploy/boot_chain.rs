//! Updates the firmware's db and the boot loader on nodes that use the cluster's own Secure Boot
//! keys.
//!
//! Replacing a signing key takes two deploys. The first adds the new key to the firmware and boots
//! a system signed with it. The second removes the old key and the generations signed with it.

use crate::advice::protection::check_kind;
use crate::node::{DbUpdate, NodeError, Protection, RemoteNode};
use bytes::Bytes;
use imgbuild_base::{AnyError, Digest, Epoch, Failure};
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::lock::Lock;
use imgbuild_formats::efi_variable::{KeyVariable, SignatureList, VariableUpdate};
use imgbuild_pki::BootKeys;
use imgbuild_system::boot::signed::{self, ENROLLED_DB, LOADERS};
use std::time::UNIX_EPOCH;

/// Whether a deploy may change the nodes' signing key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SignerChange {
    /// An outdated lock must not bring back a key that was revoked.
    Refuse,
    Allow,
}

impl SignerChange {
    pub(super) fn of(lock: &Lock) -> Self {
        match lock.keys().boot {
            Some(key) if key.unfinished => Self::Allow,
            _ => Self::Refuse,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct BootChainUpdate {
    db: Option<(DbUpdate, Vec<u8>)>,
    files: Vec<(&'static str, Bytes)>,
}

pub(super) fn find_signer(system: &NodeSystem) -> Option<Digest> {
    system.boot_keys.as_ref().map(|keys| keys.signer())
}

/// Rejects a system that the node could not boot.
pub(super) fn check(
    system: &NodeSystem,
    signer: Option<Digest>,
    has: &Protection,
    change: SignerChange,
) -> Result<(), AnyError> {
    check_kind(system.node.as_str(), system.encrypt, signer.is_some(), has)?;
    if change == SignerChange::Allow || signer == has.signer {
        return Ok(());
    }
    let error = Failure::Recipe.error(format!(
        "the Secure Boot signing key of {} does not match the recipe and lock",
        system.node
    ));
    Err(error.hint("make sure that the lock is up to date; to replace the key, run `imgbuild renew NAME --boot-key`"))
}

impl BootChainUpdate {
    pub(super) fn plan(
        system: &NodeSystem,
        has: &Protection,
        change: SignerChange,
    ) -> Result<Self, AnyError> {
        let Some(keys) = &system.boot_keys else {
            return Ok(Self::default());
        };
        let files = LOADERS
            .into_iter()
            .chain([ENROLLED_DB])
            .filter_map(|path| Some((path, system.boot.file(path)?.clone())))
            .filter(|(path, bytes)| has.chain.get(*path) != Some(&Digest::of(bytes)));
        let db = match change {
            SignerChange::Allow => next_db(keys, has)?,
            SignerChange::Refuse => None,
        };
        Ok(Self {
            db: db
                .map(|(kind, lists)| sign_db_update(&lists, keys).map(|update| (kind, update)))
                .transpose()?,
            files: files.collect(),
        })
    }

    /// Describes the changes for the user.
    pub(super) fn describe_changes(&self) -> Vec<String> {
        let db = self.db.iter().map(|(kind, _)| match kind {
            DbUpdate::TrustNew => "new signing key",
            DbUpdate::RevokeOld => "old signing key revoked",
        });
        let loader = (!self.files.is_empty()).then_some("boot loader");
        db.chain(loader).map(str::to_owned).collect()
    }

    /// Applies the update in an order that keeps every bootable file trusted at all times. `kept`
    /// holds the running generation and the new one.
    pub(super) fn apply(&self, node: &RemoteNode<'_>, kept: [u32; 2]) -> Result<(), NodeError> {
        if let Some((DbUpdate::TrustNew, update)) = &self.db {
            node.enrol_db(DbUpdate::TrustNew, update)?;
        }
        for (path, bytes) in &self.files {
            node.replace_file(path, bytes)?;
        }
        if let Some((DbUpdate::RevokeOld, update)) = &self.db {
            node.prune_generations(&kept)?;
            node.enrol_db(DbUpdate::RevokeOld, update)?;
        }
        Ok(())
    }
}

/// Returns the next db update, if any is left. Entries added by the owner, for example for option
/// ROMs, are preserved.
fn next_db(
    keys: &BootKeys,
    has: &Protection,
) -> Result<Option<(DbUpdate, Vec<SignatureList>)>, AnyError> {
    let der = keys.certificate().der();
    let is_current = |list: &SignatureList| list.certificate() == Some(der);
    let is_running = |list: &SignatureList| list.certificate().map(Digest::of) == has.signer;
    let own = |der| SignatureList::of_certificate(der).map_err(|error| Failure::Other.error(error));
    if has.db.is_empty() {
        return Ok(None);
    }
    if has.signer == Some(keys.signer()) {
        let lists: Vec<_> = has
            .db
            .iter()
            .filter(|list| is_current(list) || !list.is_of_imgbuild())
            .cloned()
            .collect();
        return Ok((lists != has.db || has.is_resealing).then_some((DbUpdate::RevokeOld, lists)));
    }
    let mut lists = vec![own(der)?];
    for list in has.db.iter().filter(|list| !is_current(list)) {
        lists.push(match list.certificate() {
            // Mark it as ours so that the second step finds it, even if something else enrolled it.
            Some(old) if is_running(list) => own(old)?,
            _ => list.clone(),
        });
    }
    Ok(Some((DbUpdate::TrustNew, lists)))
}

/// Signs a db update with the current time, ignoring `SOURCE_DATE_EPOCH`: each update must be newer
/// than the last.
fn sign_db_update(lists: &[SignatureList], keys: &BootKeys) -> Result<Vec<u8>, AnyError> {
    let seconds = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_secs());
    let time = Epoch::try_from(seconds).map_err(|error| Failure::Other.error(error))?;
    signed::sign_update(
        VariableUpdate {
            variable: KeyVariable::Db,
            time,
            lists,
        },
        keys,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_pki::ClusterSecret;

    /// Returns a signature list as a cloud provider or the firmware's menu would enrol it.
    fn foreign(der: &[u8]) -> SignatureList {
        let lists = &[SignatureList::of_certificate(der).unwrap()];
        let message = VariableUpdate {
            variable: KeyVariable::Db,
            time: Epoch::ZERO,
            lists,
        }
        .message();
        let mut list = message[message.len() - der.len() - 44..].to_vec();
        list[28..44].fill(0x77);
        SignatureList::split(&list).unwrap().remove(0)
    }

    #[test]
    fn rotation_removes_old_key_and_keeps_owner_entries() {
        let keys = BootKeys::derive(
            &ClusterSecret::from_bytes([1; 32]),
            &"a".parse().unwrap(),
            1,
        )
        .unwrap();
        let (old, card, new) = (&b"old"[..], &b"card"[..], keys.certificate().der());
        let mut has = Protection {
            signer: Some(Digest::of(old)),
            db: vec![foreign(old), foreign(card)],
            ..Protection::default()
        };
        for (step, trusted) in [
            (DbUpdate::TrustNew, vec![new, old, card]),
            (DbUpdate::RevokeOld, vec![new, card]),
        ] {
            let (kind, lists) = next_db(&keys, &has).unwrap().unwrap();
            let found: Vec<_> = lists
                .iter()
                .filter_map(SignatureList::certificate)
                .collect();
            assert_eq!((kind, found), (step, trusted));
            (has.signer, has.db) = (Some(keys.signer()), lists);
        }
        assert_eq!(next_db(&keys, &has).unwrap(), None);
        // The last step was interrupted before its restart.
        has.is_resealing = true;
        assert_eq!(
            next_db(&keys, &has).unwrap(),
            Some((DbUpdate::RevokeOld, has.db))
        );
    }
}
