//! Finds the changes of a node layer that a reviewer must not overlook, and those that are routine.

use super::node_files::{LayerComparison, is_metadata};
use crate::node::LayerEntries;
use crate::stage::ChangeOutline;
use imgbuild_cluster::credentials::{Credential, CredentialRecord};
use imgbuild_cluster::is_token_key;

impl ChangeOutline {
    pub(super) fn add_path(&mut self, path: &str, layers: &LayerComparison<'_>) {
        let list = if is_metadata(path) {
            return;
        } else if layers.has_new_holder(path) {
            self.notable
                .insert(format!("{path} certifies different names or purposes"));
            return;
        } else if !layers.old.contains(path) {
            &mut self.added
        } else if !layers.new.contains(path) {
            &mut self.removed
        } else if is_token_key(path) {
            self.notable.insert(format!(
                "{path} is replaced, so clients with a password must log in again"
            ));
            return;
        } else if layers.is_reissued(path) {
            &mut self.reissued
        } else {
            return;
        };
        list.insert(path.to_owned());
    }

    pub(super) fn add_trust(&mut self, layers: &LayerComparison<'_>) {
        let [old, new] = [layers.old, &layers.new].map(LayerEntries::trusted_cas);
        let change = match (new.is_subset(&old), old.is_subset(&new)) {
            _ if old.is_empty() => return,
            (true, true) => return,
            (false, true) => "an additional CA is trusted",
            (true, false) => "a CA is no longer trusted",
            (false, false) => "the CA is replaced",
        };
        self.notable.insert(change.to_owned());
    }

    /// Adds the keys, passwords and rights that come or go.
    pub(super) fn add_credentials(&mut self, layers: &LayerComparison<'_>) {
        let Some((old, new)) = layers.old.credentials().zip(layers.new.credentials()) else {
            return;
        };
        let has_id = |all: &CredentialRecord, one: &Credential| {
            all.credentials.iter().any(|other| other.id == one.id)
        };
        let list_only_in = |own: &CredentialRecord, other| -> Vec<String> {
            let only = own
                .credentials
                .iter()
                .filter(|credential| !has_id(other, credential));
            only.map(|credential| credential.name.clone()).collect()
        };
        let (gone, come) = (list_only_in(old, new), list_only_in(new, old));
        for name in gone.iter().chain(&come) {
            let verb = match (gone.contains(name), come.contains(name)) {
                (true, true) => "replaces",
                (true, false) => "removes",
                (false, _) => "adds",
            };
            self.notable.insert(format!("{verb} {name}"));
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.notable.extend(other.notable);
        self.reissued.extend(other.reissued);
        self.added.extend(other.added);
        self.removed.extend(other.removed);
    }
}
