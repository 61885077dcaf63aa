//! Refuses a deploy that would take the nodes back: to an older lock, or to a revoked credential.

use super::source::DeploySource;
use super::{DeployOptions, NodePlan};
use crate::node::NodeState;
use crate::stage::DeployEffect;
use crate::survey::Survey;
use imgbuild_base::{AnyError, Epoch, Failure, date};
use imgbuild_engine::lock::is_in_future;
use imgbuild_engine::project::epoch::system_time;
use imgbuild_engine::project::request::BuildRequest;
use std::collections::BTreeSet;

/// Fails for the first plan that goes back without permission. A dry run only warns.
pub(super) fn check(
    request: &BuildRequest,
    options: &DeployOptions,
    plans: &[NodePlan<'_>],
    survey: &Survey,
) -> Result<(), AnyError> {
    let built = || plans.iter().filter(|plan| plan.installs_build());
    let older = || built().find_map(|plan| describe_older_lock(request, plan, survey));
    let refusals = [
        built().find_map(refuse_rederived_secret),
        built()
            .find_map(refuse_revoked)
            .filter(|_| !options.may_restore_revoked),
        older()
            .map(older_lock_error)
            .filter(|_| !options.may_use_older_lock),
    ];
    for error in refusals.into_iter().flatten() {
        if !options.dry_run {
            return Err(error);
        }
        let hint = error.class().hint.unwrap_or_default();
        request.events.warn(format!("{error}: {hint}"));
    }
    Ok(())
}

fn refuse_revoked(plan: &NodePlan<'_>) -> Option<AnyError> {
    let names = &plan.changes.credentials.brought_back;
    (!names.is_empty()).then(|| {
        let error = Failure::Cluster.error(format!(
            "this would bring back access that was taken away from {}: {}",
            plan.name(),
            join_names(names)
        ));
        error.hint(
            "this checkout may be behind: run `git pull`. To give that access again on purpose, deploy \
             with --allow-revoked",
        )
    })
}

fn refuse_rederived_secret(plan: &NodePlan<'_>) -> Option<AnyError> {
    let (name, source) = plan.changes.credentials.rederived.first()?;
    let error = Failure::Recipe.error(format!(
        "{name} would get a new value on {}: it was not in the recipe when `secret replace` ran",
        plan.name()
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
pub(super) fn describe_older_lock(
    request: &BuildRequest,
    plan: &NodePlan<'_>,
    survey: &Survey,
) -> Option<String> {
    if plan.changes.effect == DeployEffect::Nothing {
        return None;
    }
    let (state, times) = (&plan.state, request.times);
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
            plan.name(),
            date(old)
        )),
        Some((new, old)) => Some(format!(
            "this lock is from {}, and older than that of {}, from {}",
            date(new),
            plan.name(),
            date(old)
        )),
        None if state.certificates_from.is_none() => compare_expiry(request, plan, survey),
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
fn compare_expiry(request: &BuildRequest, plan: &NodePlan<'_>, survey: &Survey) -> Option<String> {
    let DeploySource::Built(system) = &plan.source else {
        return None;
    };
    let new = plan.source.certificates_until()?;
    // The server certificate need not be the first to expire, so it only stands in for older agents.
    let served = || {
        let answer = survey.find_by_name(plan.name())?.answer.as_ref().ok()?;
        let mut services = request.project.recipe.pki.pairs_of(&system.node);
        let until = answer.connection.certificate_until?;
        (services.next().is_none() && date(until) != date(new)).then_some(until)
    };
    let old = plan.state.certificates_until.or_else(served)?;
    (new < old).then(|| {
        format!(
            "this lock seems older than that of {}: its certificates expire on {}, and the node's on {}",
            plan.name(),
            date(new),
            date(old)
        )
    })
}
