//! Compares a node with the generation that it is to run.

use super::credentials::CredentialChange;
use super::node_files::LayerComparison;
use super::{DeployEffect, NewGeneration, NodeChanges};
use crate::node::{BootAttempts, Generation, LayerEntries, NodeError, NodeState};
use imgbuild_base::{AnyError, Classified, ErrorClass, Failure};
use imgbuild_cluster::CONFIG_TXT;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_pki::ClusterSecret;
use std::collections::BTreeSet;

#[derive(Debug, thiserror::Error)]
#[error(
    "{node} is running generation {generation} on trial from an interrupted deploy, and the recipe has \
     changed since"
)]
pub(super) struct AbandonedTrial {
    pub(super) node: String,
    generation: u32,
}

impl Classified for AbandonedTrial {
    fn class(&self) -> ErrorClass {
        Failure::Cluster.hint(
            "`imgbuild deploy NAME` rolls it back, and then deploys the recipe. To keep that generation, \
             deploy the earlier version of the recipe",
        )
    }
}

/// Returns the node layer of one of a node's generations.
pub(super) type LayerReader<'a> = &'a dyn Fn(&Generation) -> Result<LayerEntries, NodeError>;

pub(super) fn find_changes(
    read_layer: LayerReader<'_>,
    state: &NodeState,
    target: &NewGeneration,
    system: &NodeSystem,
    secret: &ClusterSecret,
) -> Result<NodeChanges, AnyError> {
    let NodeSystem { own, settings, .. } = system;
    let Some(running) = state.generations.get(&state.running) else {
        return Ok(NodeChanges::new(DeployEffect::Restart));
    };
    if state.on_trial && state.applying.is_none() {
        if target.has_same_files(running) {
            return Ok(NodeChanges::new(DeployEffect::AwaitConfirmation));
        }
        // A first boot may be waiting for this very repair.
        if state.is_on_deploy_trial() {
            let (node, generation) = (system.node.to_string(), state.running);
            return Err(AbandonedTrial { node, generation }.into());
        }
    }
    let mut changes = NodeChanges::new(DeployEffect::Nothing);
    for number in generations_with_live_files(state) {
        let Some(left) = state.generations.get(&number) else {
            continue;
        };
        // Only node layers are ever applied to a running system.
        if target.has_same_files(left) || number != state.running && !target.has_same_system(left) {
            continue;
        }
        let before = read_layer(left)?;
        let layers = LayerComparison::new(&before, own, settings);
        let mut more = NodeChanges::between(left, target, &system.layers, &layers);
        more.credentials = if target.is_renewal {
            CredentialChange::of_keys(&before, &layers.new)
        } else {
            CredentialChange::between(&before, &layers.new, secret)
        };
        if number != state.running {
            more.credentials.covered.clear();
        }
        changes.merge(more);
    }
    if state.applying.is_some() {
        changes.merge(NodeChanges::new(if state.is_on_deploy_trial() {
            DeployEffect::Etcd
        } else {
            DeployEffect::Certificates
        }));
    }
    let next = state.generations.get(&state.next_to_boot());
    if changes.effect == DeployEffect::Nothing
        && !next.is_some_and(|next| target.has_same_files(next))
    {
        changes.effect = DeployEffect::Certificates;
        changes.what.push("the next boot entry".to_owned());
    }
    Ok(changes)
}

/// Refuses the changes of a node layer that no running node can take.
pub(super) fn check(node: &str, changes: &NodeChanges) -> Result<(), AnyError> {
    if changes.is_ca_untrusted {
        Err(untrusted_ca_error(node))
    } else if changes.files.contains(CONFIG_TXT) {
        Err(config_txt_error(node))
    } else {
        Ok(())
    }
}

/// config.txt allows only one atomic write, and kernel selection uses it.
fn config_txt_error(node: &str) -> AnyError {
    let error = Failure::Recipe.error(format!(
        "`image.config_txt` has changed for {node}, and config.txt cannot be changed on a running node"
    ));
    error.hint(
        "reflash its card, keeping its data: imgbuild flash --keep-state. To deploy other changes \
         first, revert `config_txt`",
    )
}

fn untrusted_ca_error(node: &str) -> AnyError {
    let text = format!("{node} would trust only a CA that the other members do not use");
    Failure::Cluster.error(text).hint(
        "undo that change in [pki]. `imgbuild renew NAME --ca` replaces any CA with one that is derived from the \
         secret. For a different CA of your own, build a new cluster, and restore a snapshot into it",
    )
}

/// Returns the generations that may have left files in the running system: the running one, one
/// that was being applied, and the next one if it is confirmed. The last case covers older agents,
/// which do not report what they were applying but select the generation afterwards.
fn generations_with_live_files(state: &NodeState) -> BTreeSet<u32> {
    let next = state.next_to_boot();
    let tries = state.generations.get(&next).and_then(|next| next.tries);
    let next = (tries == Some(BootAttempts::Unlimited)).then_some(next);
    let all = [Some(state.running), state.applying, next];
    all.into_iter().flatten().collect()
}
