//! Finds out which generations of keys the nodes use, so that no command moves them back.

use crate::api::EtcdClient;
use crate::api::addresses::ClusterAddresses;
use crate::cluster_access::access::Credentials;
use crate::node::{NodeError, NodeState, RemoteNode, SshKeys, query_each};
use crate::progress::patience::with_progress;
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::{Composer, KeyGenerations, RecipeFiles, RotationStage};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::project::secret::history::OLD_LOCK_HINT;
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::Node;
use std::collections::BTreeSet;

/// The keys of all nodes that accept deploys, also those that a command leaves out.
#[derive(Debug, Default)]
pub(crate) struct KeySurvey {
    /// By node name. Keys that are older than the lock's are not always told apart from them.
    found: Vec<(String, KeyGenerations)>,
    /// The nodes that did not respond, or not with a host key of this secret.
    errors: Vec<(String, NodeError)>,
}

impl KeySurvey {
    pub(crate) fn take(
        request: &BuildRequest,
        secret: &ClusterSecret,
        addresses: &ClusterAddresses,
        keys: &SshKeys,
    ) -> Result<Self, AnyError> {
        let mut nodes = Vec::from_iter(&request.project.recipe.nodes);
        // `imgbuild run --node` starts only some nodes.
        nodes.retain(|node| {
            node.access.deploy && addresses.ssh_address(node.name.as_str()).is_some()
        });
        let surveyor = KeySurveyor {
            request,
            secret,
            composer: request.composer(secret)?,
            addresses,
            keys,
        };
        let answers = with_progress("checking the nodes' keys", &request.events, || {
            query_each(&nodes, |node| surveyor.find_keys(node))
        });
        let mut survey = Self::default();
        for (node, answer) in nodes.iter().zip(answers) {
            match answer? {
                Ok(keys) => survey.found.push((node.name.to_string(), keys)),
                Err(error) => survey.errors.push((node.name.to_string(), error)),
            }
        }
        Ok(survey)
    }

    /// Fails if a node has later keys than `locked`.
    pub(crate) fn check(&self, locked: KeyGenerations) -> Result<(), AnyError> {
        let mut found = self.found.iter();
        let Some((node, keys)) =
            found.find_map(|(node, keys)| Some((node, locked.find_lag(*keys)?)))
        else {
            return Ok(());
        };
        let error = Failure::Lock.error(format!(
            "the lock is behind {node}: it is from before a replacement of {keys}"
        ));
        Err(error.hint(OLD_LOCK_HINT))
    }

    /// Fails if a node has a host key that is not recognised, such as one of a later secret.
    pub(crate) fn check_host_keys(self) -> Result<(), NodeError> {
        let mut errors = self.errors.into_iter().map(|(_, error)| error);
        errors
            .find(NodeError::is_unknown_host_key)
            .map_or(Ok(()), Err)
    }

    pub(crate) fn have_answered(&self, nodes: &[&str]) -> bool {
        !(self.errors.iter()).any(|(node, _)| nodes.contains(&node.as_str()))
    }

    /// Fails unless each of `nodes` has answered.
    pub(crate) fn require_answers(self, nodes: &[&str]) -> Result<(), NodeError> {
        let mut errors = self.errors.into_iter();
        let missing = errors.find(|(node, _)| nodes.contains(&node.as_str()));
        missing.map_or(Ok(()), |(_, error)| Err(error))
    }

    /// Returns `locked`, brought forward to the latest keys on any node.
    pub(crate) fn find_latest(&self, locked: KeyGenerations) -> KeyGenerations {
        let found = self.found.iter();
        found.fold(locked, |latest, (_, keys)| latest.catch_up(*keys))
    }

    /// Whether every node has responded, and none is behind `keys`.
    pub(crate) fn have_all_reached(&self, keys: KeyGenerations) -> bool {
        let mut found = self.found.iter();
        self.errors.is_empty() && found.all(|(_, own)| own.find_lag(keys).is_none())
    }

    /// Returns the oldest generation of a host key that has been seen.
    pub(crate) fn find_oldest_host_key(&self) -> Option<u32> {
        self.found.iter().map(|(_, keys)| keys.ssh.current).min()
    }
}

struct KeySurveyor<'a> {
    request: &'a BuildRequest,
    secret: &'a ClusterSecret,
    composer: Composer<'a>,
    addresses: &'a ClusterAddresses,
    keys: &'a SshKeys,
}

impl KeySurveyor<'_> {
    /// The inner error is that of a node that cannot be asked.
    fn find_keys(&self, node: &Node) -> Result<Result<KeyGenerations, NodeError>, AnyError> {
        let remote = RemoteNode::find(node.name.as_str(), self.addresses, self.keys)?;
        let error = match remote.probe().and_then(|()| remote.health()) {
            Ok(state) => return self.identify(remote, &state, self.composer.keys()).map(Ok),
            Err(error) if error.is_unknown_host_key() => error,
            Err(error) => return Ok(Err(error)),
        };
        let presented = remote.read_unknown_host_key();
        let later = self
            .composer
            .find_later_host_key(node, |key| Some(key.fingerprint()) == presented.as_deref())?;
        let Some(later) = later else {
            return Ok(Err(error));
        };
        // Anyone can present a public key. Only the login proves that the node has it.
        let (recipe, logins) = (&self.request.project.recipe, self.keys.logins.clone());
        let keys = &SshKeys::new(self.secret, recipe, later.ssh.current_only(), logins)?;
        let remote = RemoteNode { keys, ..remote };
        match remote.health() {
            Ok(state) => self.identify(remote, &state, later).map(Ok),
            Err(error) => Ok(Err(error)),
        }
    }

    /// Adds the node's CA and signing key to `keys`, which has its host key.
    fn identify(
        &self,
        remote: RemoteNode<'_>,
        state: &NodeState,
        mut keys: KeyGenerations,
    ) -> Result<KeyGenerations, AnyError> {
        let locked = self.composer.keys();
        let reported = BTreeSet::from_iter(state.protection.trusted_cas.iter().cloned());
        let reported = self.composer.find_trusted_stage(keys, &reported)?;
        let may_be_ahead = locked.rotation_stage() != RotationStage::Settled
            || locked.find_lag(reported.unwrap_or(keys)).is_some();
        // Until its next boot, the agent omits a CA that it trusted before the last renewal.
        if may_be_ahead {
            let stage = match list_trusted_in_layers(remote, state) {
                Some(trusted) => self.composer.find_trusted_stage(keys, &trusted)?,
                None => reported,
            };
            keys = stage.unwrap_or(keys);
        }
        if keys.rotation_stage() == RotationStage::Introduced {
            let switched = keys.next_authority().next_authority();
            if self.presents_new_ca(remote.name, switched)? {
                keys = switched;
            }
        }
        if let Some(signer) = state.protection.signer {
            keys.boot = self.composer.find_later_signer(signer)?.or(keys.boot);
        }
        Ok(keys)
    }

    /// Whether the node is a member that responds to a client that trusts only the CA of `switched`.
    fn presents_new_ca(&self, node: &str, switched: KeyGenerations) -> Result<bool, AnyError> {
        let mut members = self.addresses.members.iter();
        let Some(member) = members.find(|it| it.node.as_deref() == Some(node)) else {
            return Ok(false);
        };
        let mut issuance = self.request.times.issuance(&self.request.lock);
        issuance.keys = switched.next_authority();
        let sources = RecipeFiles::default();
        let composer = Composer::new(
            &self.request.project.recipe,
            self.secret,
            issuance,
            &sources,
        )?;
        let client = EtcdClient::new(&Credentials::of(&composer)?)?;
        Ok(client.status(&member.endpoint).is_ok())
    }
}

/// Returns the key IDs of the CAs that the running generation trusts.
fn list_trusted_in_layers(remote: RemoteNode<'_>, health: &NodeState) -> Option<BTreeSet<String>> {
    let entries = remote.running_layer_entries(health).ok()?;
    let trusted = entries.trusted_cas().into_iter();
    Some(trusted.map(str::to_owned).collect())
}
