//! Credentials only move forward: finds the access that a change of a node takes away or brings back.

use crate::node::{LayerEntries, NodeState};
use imgbuild_cluster::credentials::{Credential, CredentialId, is_login_file};
use imgbuild_cluster::live::PathRule;
use imgbuild_cluster::secrets;
use imgbuild_pki::ClusterSecret;
use std::collections::BTreeSet;

/// The effect of a new generation on a node's credentials.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct CredentialChange {
    /// The names of those that stop working.
    pub(super) taken_away: BTreeSet<String>,
    /// The names of those that were taken away before, and would work again.
    pub(super) brought_back: BTreeSet<String>,
    /// Each `[[secret]]` whose value would come from a different secret of the cluster, although its
    /// generation is the same, with the fingerprint of its present source.
    pub(super) rederived: BTreeSet<(String, String)>,
    /// See [`crate::node::Generation::revoked`].
    pub(super) revoked: BTreeSet<CredentialId>,
    /// The names of the new rights that the former generation allows anyway. Only the running one's count.
    pub(super) covered: BTreeSet<String>,
    /// The `[[secret]]`s among `taken_away`.
    dropped_secrets: BTreeSet<Credential>,
}

impl CredentialChange {
    /// Compares two node layers of a cluster with this `secret`.
    pub(super) fn between(old: &LayerEntries, new: &LayerEntries, secret: &ClusterSecret) -> Self {
        let mut change = Self::of_keys(old, new);
        if old.credentials().is_none() {
            let changed = old.changed_in(new).into_iter();
            let files = changed.filter(|path| may_hold_credentials(old, path));
            let names = files.map(|path| format!("the former content of /{path}"));
            change.taken_away.extend(names);
        }
        let kept = list_ids(new, secret);
        for credential in list_credentials(old) {
            let id = credential.id.bring_forward(secret);
            if !kept.contains(&id) {
                // A covered right is remembered too, for the day that the wider one goes.
                change.revoked.insert(id);
                if !covers(new, credential) {
                    change.taken_away.insert(credential.name.clone());
                }
                if credential.is_secret() {
                    change.dropped_secrets.insert(credential.clone());
                }
                change.compare_derivations(credential, new);
            }
        }
        let covered = list_credentials(new).filter(|credential| covers(old, credential));
        change.covered = covered.map(|credential| credential.name.clone()).collect();
        change
    }

    /// Like [`Self::between`], but only for the CAs and keys that a renewal replaces.
    pub(super) fn of_keys(old: &LayerEntries, new: &LayerEntries) -> Self {
        let is_replaced_key = |path: &&str| {
            let (Some(before), Some(after)) = (old.paths.get(*path), new.paths.get(*path)) else {
                return false;
            };
            let rule = new.rules.as_ref().and_then(|rules| rules.paths.get(*path));
            let is_private = after
                .permissions
                .is_some_and(|(mode, ..)| mode & 0o004 == 0);
            rule == Some(&PathRule::Certificate) && is_private && before.content != after.content
        };
        let keys = old.changed_in(new).into_iter().filter(is_replaced_key);
        let has_lost_ca = !old.trusted_cas().is_subset(&new.trusted_cas());
        let ca = has_lost_ca.then(|| "a former CA".to_owned());
        let keys = keys.map(|path| format!("the former key in /{path}"));
        Self {
            taken_away: keys.chain(ca).collect(),
            ..Self::default()
        }
    }

    /// A node may have begun with a later generation, so it need not remember the earlier ones.
    fn compare_derivations(&mut self, old: &Credential, new: &LayerEntries) {
        let successor = list_credentials(new).find(|credential| credential.name == old.name);
        let after = successor.and_then(|credential| credential.derivation.as_ref());
        let Some((before, after)) = old.derivation.as_ref().zip(after) else {
            return;
        };
        if after.generation < before.generation {
            self.brought_back.insert(old.name.clone());
        } else if after.generation == before.generation && after.source != before.source {
            self.rederived
                .insert((old.name.clone(), before.source.clone()));
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.taken_away.extend(other.taken_away);
        self.brought_back.extend(other.brought_back);
        self.rederived.extend(other.rederived);
        self.revoked.extend(other.revoked);
        self.covered.extend(other.covered);
        self.dropped_secrets.extend(other.dropped_secrets);
    }

    /// Forgets the loss of each `[[secret]]` that the node merely stops using, so that it may get it back.
    pub(super) fn excuse_secrets(
        &mut self,
        secret: &ClusterSecret,
        is_unused: impl Fn(&Credential) -> bool,
    ) {
        for unused in Vec::from_iter(self.dropped_secrets.extract_if(.., is_unused)) {
            self.revoked.remove(&unused.id.bring_forward(secret));
            // An earlier generation may have had a different value.
            if self
                .dropped_secrets
                .iter()
                .all(|dropped| dropped.name != unused.name)
            {
                self.taken_away.remove(&unused.name);
            }
        }
    }

    /// Adds the node's memory of earlier revocations, and looks for them in the `new` layer.
    pub(super) fn add_history(
        &mut self,
        state: &NodeState,
        new: &LayerEntries,
        secret: &ClusterSecret,
    ) {
        let ids = state.list_revoked();
        let remembered: BTreeSet<_> = ids.map(|id| id.bring_forward(secret)).collect();
        let returning = list_credentials(new).filter(|credential| {
            remembered.contains(&credential.id) && !self.covered.contains(&credential.name)
        });
        self.brought_back
            .extend(returning.map(|credential| credential.name.clone()));
        self.revoked.extend(&remembered - &list_ids(new, secret));
    }
}

fn list_credentials(layer: &LayerEntries) -> impl Iterator<Item = &Credential> {
    layer
        .credentials()
        .into_iter()
        .flat_map(|record| &record.credentials)
}

fn covers(layer: &LayerEntries, right: &Credential) -> bool {
    list_credentials(layer).any(|credential| credential.covers(right))
}

fn list_ids(layer: &LayerEntries, secret: &ClusterSecret) -> BTreeSet<CredentialId> {
    let ids = list_credentials(layer).map(|credential| credential.id.bring_forward(secret));
    ids.collect()
}

/// A layer without a record shows only which of its files have changed.
fn may_hold_credentials(layer: &LayerEntries, path: &str) -> bool {
    let is_file = layer.paths.get(path).is_some_and(|entry| entry.is_file());
    is_file && (is_login_file(path) || layer.contains(&secrets::locate_marker(path)))
}
