//! The credentials that a node has, and those that deploys have taken away from it.

use super::{NodeError, NodeState, RemoteNode};
use imgbuild_cluster::credentials::{Credential, CredentialId};
use imgbuild_cluster::live::LiveRules;

impl NodeState {
    /// Returns the node's memory of revocations. A generation on trial has not revoked anything yet.
    pub(crate) fn list_revoked(&self) -> impl Iterator<Item = &CredentialId> {
        let numbers = self.rollback_target().into_iter();
        numbers
            .chain([self.next_to_boot()])
            .filter_map(|number| self.generations.get(&number))
            .filter(|generation| generation.state.is_confirmed())
            .flat_map(|generation| &generation.revoked)
    }
}

impl RemoteNode<'_> {
    /// Returns the credentials of the running system, or none if it is too old to have their record.
    pub(super) fn list_credentials(
        &self,
        health: &NodeState,
    ) -> Result<Vec<Credential>, NodeError> {
        let rules = match self.request("live-rules") {
            Err(NodeError::Outdated(_)) if health.is_outdated() => None,
            Err(NodeError::Outdated(_)) => self.running_layer_entries(health)?.rules,
            json => LiveRules::parse(json?.as_bytes()),
        };
        let record = rules.and_then(|rules| rules.access).unwrap_or_default();
        Ok(Vec::from_iter(record.credentials))
    }
}
