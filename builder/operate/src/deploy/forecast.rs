//! Turns the facts about a node and its new system into the action of a deploy, or into its obstacles.
//!
//! `deploy` gets the facts from the node, and `diff` from the old build.

use super::boot_chain::{self, SignerChange};
use super::comparison;
use super::facts::{NewSystem, NodeFacts};
use super::obstacle::Obstacle;
use super::{
    NewGeneration, NodeChanges, accounts, etcd_location, machine, membership, regressions, versions,
};
use crate::node::LayerEntries;
use imgbuild_base::AnyError;

pub(super) struct Forecast {
    pub(super) changes: NodeChanges,
    pub(super) obstacles: Vec<Obstacle>,
}

/// Fails only if the node cannot be read, is too old, or is in the middle of a different deploy.
pub(super) fn forecast(old: NodeFacts<'_>, new: NewSystem<'_>) -> Result<Forecast, AnyError> {
    let mut refusals = list_refusals(old, new)?;
    let changes = match compare(old, new) {
        Ok(changes) => changes,
        // Nothing should be repaired for a deploy that cannot follow.
        Err(error) => return Err(refusals.into_iter().next().unwrap_or(error)),
    };
    refusals.extend(comparison::check(new.node.name.as_str(), &changes).err());
    let obstacles = refusals.iter().map(Obstacle::impossible);
    let obstacles = obstacles
        .chain(Obstacle::find_new_address(old, new.node))
        .chain(regressions::find(old, new, &changes))
        .chain(Obstacle::find_new_pi_kernel(old, new.node, &changes));
    Ok(Forecast {
        obstacles: obstacles.collect(),
        changes,
    })
}

fn list_refusals(old: NodeFacts<'_>, new: NewSystem<'_>) -> Result<Vec<AnyError>, AnyError> {
    let (request, state) = (new.request, old.state);
    let signer_change = SignerChange::of(&request.lock);
    let checks = [
        machine::check(&request.project.recipe, new.node.name.as_str(), state),
        versions::check_node(new.node, &request.lock, old.etcd).map_err(Into::into),
        membership::check(old, new.system)?,
        etcd_location::check(new.node, state),
        boot_chain::check(new.system, new.signer, &state.protection, signer_change),
        accounts::check(new.system, state),
    ];
    Ok(checks.into_iter().filter_map(Result::err).collect())
}

fn compare(old: NodeFacts<'_>, new: NewSystem<'_>) -> Result<NodeChanges, AnyError> {
    let (system, secret) = (new.system, new.secret);
    let target = NewGeneration::from_system(system, old.state)?;
    let mut changes = comparison::find_changes(old.read_layer, old.state, &target, system, secret)?;
    let credentials = &mut changes.credentials;
    credentials.add_history(old.state, &LayerEntries::from_tree(&system.own), secret);
    credentials.excuse_secrets(secret, |dropped| {
        dropped.is_own_secret(&new.request.project.recipe, &system.node, secret)
    });
    Ok(changes)
}
