//! Runs a deploy, from the request to the report. It may take several passes over the nodes.

use super::ca_restart::RefusedPeers;
use super::callbacks::DeployCallbacks;
use super::comparison::AbandonedTrial;
use super::outcome::DeployOutcome;
use super::pass::Pass;
use super::{DeployGoal, DeployOptions, DeployScope, goals};
use crate::cluster_access::ClusterAccess;
use crate::survey::Survey;
use crate::takeover;
use imgbuild_base::AnyError;
use imgbuild_engine::build::ADMIN;
use imgbuild_engine::project::hazards;
use imgbuild_engine::project::request::BuildRequest;
use std::collections::BTreeSet;

/// Deploys to the request's nodes.
pub fn run(
    request: &BuildRequest,
    options: DeployOptions,
    callbacks: DeployCallbacks<'_>,
) -> Result<(), AnyError> {
    let mut outcome = change_nodes(request, &options, callbacks)?;
    if options.goal == DeployGoal::Built && !options.dry_run && request.out.join(ADMIN).is_dir() {
        outcome.update_admin(request)?;
    }
    outcome.finish(request, callbacks.report)
}

/// Plans the deploy and, unless it is a dry run, applies it. A node that is still on trial from an
/// earlier recipe is rolled back first, as it would be at the end of its trial.
pub(crate) fn change_nodes(
    request: &BuildRequest,
    options: &DeployOptions,
    callbacks: DeployCallbacks<'_>,
) -> Result<DeployOutcome, AnyError> {
    let may_roll_back = options.goal == DeployGoal::Built && !options.dry_run;
    let mut rolled_back = BTreeSet::new();
    loop {
        let outcome = renew_and_apply(request, options, callbacks);
        let trial = outcome
            .as_ref()
            .err()
            .and_then(|cause| cause.downcast_ref::<AbandonedTrial>());
        let Some(trial) =
            trial.filter(|trial| may_roll_back && rolled_back.insert(trial.node.clone()))
        else {
            return outcome;
        };
        request
            .events
            .note(format!("{trial}: rolling it back first"));
        let rollback = DeployOptions {
            goal: DeployGoal::Before,
            refuses_hazards: false,
            ..options.clone()
        };
        let quietly = DeployCallbacks {
            record: &|| Ok(()),
            report: &|_| {},
            ..callbacks
        };
        plan_and_apply(request, &rollback, Attempt::Only(&trial.node), quietly)?;
    }
}

/// If the members refuse each other, gives them the lock's certificates first. The rest of the deploy then has
/// a real trial.
fn renew_and_apply(
    request: &BuildRequest,
    options: &DeployOptions,
    callbacks: DeployCallbacks<'_>,
) -> Result<DeployOutcome, AnyError> {
    match plan_and_apply(request, options, Attempt::First, callbacks) {
        Err(error) if error.downcast_ref::<RefusedPeers>().is_some() => {
            (request.events).note(format!("{error}: renewing those first"));
        }
        outcome => return outcome,
    }
    let renewal = DeployOptions {
        goal: DeployGoal::Certificates,
        ..options.clone()
    };
    // If that does not repair the cluster, the rest of the deploy may.
    let failure = plan_and_apply(request, &renewal, Attempt::Later, callbacks).err();
    failure
        .iter()
        .for_each(|error| request.events.warn(error.to_string()));
    let outcome = plan_and_apply(request, options, Attempt::Later, callbacks)?;
    let has_changed = outcome.result.nodes.iter().any(|node| node.took.is_some());
    failure.filter(|_| !has_changed).map_or(Ok(outcome), Err)
}

/// A pass over the request's nodes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Attempt<'a> {
    /// It ends with [`RefusedPeers`] if a renewal has to come first.
    First,
    Later,
    /// For a single node.
    Only(&'a str),
}

fn plan_and_apply(
    request: &BuildRequest,
    options: &DeployOptions,
    attempt: Attempt<'_>,
    callbacks: DeployCallbacks<'_>,
) -> Result<DeployOutcome, AnyError> {
    let access = ClusterAccess::find_unchecked(request)?.with_listed_members(request);
    let keys = access.check_keys(request)?;
    let mut chosen = match options.scope {
        DeployScope::All => request.nodes(),
        DeployScope::WithoutIgnored => options.rollout.choose_nodes(request)?,
    };
    if let Attempt::Only(name) = attempt {
        chosen.retain(|node| node.name.as_str() == name);
    }
    let survey = Survey::take(&access.client, &access.addresses.members);
    takeover::require_moved(&survey, &chosen)?;
    takeover::require_setting(&request.project.recipe, &survey)?;
    // A deploy to a cluster that is down is a repair.
    let is_down =
        survey.failure_tolerance().is_none() && request.project.recipe.members().next().is_some();
    if options.refuses_hazards && !is_down {
        hazards::refuse(request)?;
    }
    let pass = Pass {
        request,
        access: &access,
        survey: &survey,
        keys: Some(&keys),
        options,
        callbacks,
        may_renew_first: attempt == Attempt::First,
    };
    match options.goal {
        DeployGoal::Built => goals::deploy(&pass, &chosen),
        DeployGoal::Certificates => goals::renew(&pass, &chosen),
        DeployGoal::Before => goals::roll_back(&pass, &chosen),
    }
}
