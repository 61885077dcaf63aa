//! Finds out whether a deploy would take a node back: to an older lock, or to a revoked credential.

use super::NodeChanges;
use super::facts::{NewSystem, NodeFacts};
use super::obstacle::{Obstacle, ObstacleKind};
use super::source::read_certificates_until;
use crate::node::NodeState;
use crate::stage::DeployEffect;
use imgbuild_base::{AnyError, Epoch, Failure, NodeName, date};
use imgbuild_engine::lock::is_in_future;
use imgbuild_engine::project::epoch::system_time;
use std::collections::BTreeSet;

pub(super) fn find(
    old: NodeFacts<'_>,
    new: NewSystem<'_>,
    changes: &NodeChanges,
) -> impl Iterator<Item = Obstacle> + use<> {
    let name = &new.node.name;
    let older = describe_older_lock(old, new).filter(|_| changes.effect != DeployEffect::Nothing);
    let found = [
        (
            ObstacleKind::NewSecretValue,
            refuse_rederived_secret(name, changes),
        ),
        (ObstacleKind::RevokedAccess, refuse_revoked(name, changes)),
        (ObstacleKind::OlderLock, older.map(older_lock_error)),
    ];
    (found.into_iter()).filter_map(|(kind, error)| Some(Obstacle::new(kind, &error?)))
}

fn refuse_revoked(node: &NodeName, changes: &NodeChanges) -> Option<AnyError> {
    let names = &changes.credentials.brought_back;
    (!names.is_empty()).then(|| {
        let error = Failure::Cluster.error(format!(
            "this would bring back access that was taken away from {node}: {}",
            join_names(names)
        ));
        error.hint(
            "this checkout may be behind: run `git pull`. To give that access again on purpose, deploy \
             with --allow-revoked",
        )
    })
}

fn refuse_rederived_secret(node: &NodeName, changes: &NodeChanges) -> Option<AnyError> {
    let (name, source) = changes.credentials.rederived.first()?;
    let error = Failure::Recipe.error(format!(
        "{name} would get a new value on {node}: it was not in the recipe when `secret replace` ran"
    ));
    Some(error.hint(format!(
        "to keep the value, save the output of `imgbuild secret show NAME SECRET --former {source}` in a \
         file, and make that its `source`. To change it, prepare its service, and increase its `generation`"
    )))
}

pub(super) fn rollback_error(node: &str, number: u32, names: &BTreeSet<String>) -> AnyError {
    let error = Failure::Cluster.error(format!(
        "{node} cannot roll back: generation {number} would bring back access that was taken away: {}",
        join_names(names)
    ));
    error.hint("undo the other changes in the recipe, and run `imgbuild deploy NAME`")
}

fn join_names(names: &BTreeSet<String>) -> String {
    Vec::from_iter(names.iter().map(String::as_str)).join(", ")
}

fn older_lock_error(finding: String) -> AnyError {
    Failure::Lock.error(finding).hint(
        "get the lock that the node was deployed, renewed or updated from: run `git pull`. To go back on \
         purpose, deploy with --allow-older-lock",
    )
}

/// Describes how the request's lock is older than the node's, as in a checkout from before the last
/// `lock` or `renew`.
fn describe_older_lock(facts: NodeFacts<'_>, system: NewSystem<'_>) -> Option<String> {
    let (state, times, name) = (facts.state, system.request.times, &system.node.name);
    let dates = [
        (times.now, find_packages_time(state)),
        (times.certificates, state.certificates_from),
    ];
    // A clock that was ahead has written the node's lock, so that every correct one is older.
    let counts = |old: &Epoch| !is_in_future(*old, system_time());
    let older = dates
        .into_iter()
        .find_map(|(new, old)| Some((new, old.filter(|old| new < *old && counts(old))?)));
    match older {
        Some((new, old)) if date(new) == date(old) => Some(format!(
            "this lock is older than that of {}, which is from later on {}",
            name,
            date(old)
        )),
        Some((new, old)) => Some(format!(
            "this lock is from {}, and older than that of {}, from {}",
            date(new),
            name,
            date(old)
        )),
        None if state.certificates_from.is_none() => compare_expiry(facts, system),
        None => None,
    }
}

/// Returns when a node's packages were locked, unless a renewal has shown that time to be wrong. Otherwise only
/// an automatic update brings packages that are newer than the certificates.
fn find_packages_time(state: &NodeState) -> Option<Epoch> {
    let running = state.generations.get(&state.running);
    let is_updated = running.is_some_and(|running| running.release.is_some());
    let is_wrong = |time| {
        state
            .certificates_from
            .is_some_and(|issued| is_in_future(time, issued))
    };
    state
        .packages_locked
        .filter(|time| is_updated || !is_wrong(*time))
}

/// An older node layer shows only when its certificates expire.
fn compare_expiry(facts: NodeFacts<'_>, system: NewSystem<'_>) -> Option<String> {
    let (new, name) = (read_certificates_until(system.system)?, &system.node.name);
    // The server certificate need not be the first to expire, so it only stands in for older agents.
    let served = || {
        let mut services = system.request.project.recipe.pki.pairs_of(name);
        let until = facts.served_until?;
        (services.next().is_none() && date(until) != date(new)).then_some(until)
    };
    let old = facts.state.certificates_until.or_else(served)?;
    (new < old).then(|| {
        format!(
            "this lock seems older than that of {}: its certificates expire on {}, and the node's on {}",
            name,
            date(new),
            date(old)
        )
    })
}
