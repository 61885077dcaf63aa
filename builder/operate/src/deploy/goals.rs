//! The steps of a deploy, a renewal and a rollback.

use super::outcome::{DeployOutcome, unreachable_error};
use super::pass::Pass;
use super::plan::DeployPlanner;
use super::{NodePlan, check_versions, doubts};
use crate::drift::moved_nodes;
use crate::node::{NodeError, query_each};
use imgbuild_base::{AnyError, Events};
use imgbuild_cluster::config::JoinMode;
use imgbuild_engine::build;
use imgbuild_recipe::resolved::Node;
use std::time::Duration;

/// How long a renewal waits for an unresponsive node before going on without it.
const RENEW_SSH_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn deploy(pass: &Pass<'_>, nodes: &[&Node]) -> Result<DeployOutcome, AnyError> {
    let request = pass.request;
    check_versions(nodes, &request.lock, pass.survey)?;
    moved_nodes::check_moved(request, pass.access, pass.survey, nodes)?;
    let systems = build::node_systems(request, &pass.access.secret, &JoinMode::Founds)?;
    let (id, systems) = Pass::select_systems(systems, nodes);
    let planner = pass.create_planner();
    let plan = || {
        query_each(&systems, |system| planner.plan(system))
            .into_iter()
            .collect()
    };
    let plans: Vec<_> = plan()?;
    pass.check_keys(&plans)?;
    let review = pass.review_build(&plans)?;
    pass.apply(&id, plans, review, &plan)
}

pub(super) fn renew(pass: &Pass<'_>, nodes: &[&Node]) -> Result<DeployOutcome, AnyError> {
    let systems = build::renewed_systems(pass.request, &pass.access.secret)?;
    let (id, systems) = Pass::select_systems(systems, nodes);
    let planner = DeployPlanner {
        patience: RENEW_SSH_TIMEOUT,
        ..pass.create_planner()
    };
    let plan = || {
        skip_unreachable(query_each(&systems, |system| {
            planner.plan_certificates(system)
        }))
    };
    let (plans, away) = plan()?;
    pass.check_keys(&plans)?;
    note_renewals(&plans, &pass.request.events);
    let review = pass.review(&plans, Vec::new())?;
    let outcome = pass.apply(&id, plans, review, &|| Ok(plan()?.0))?;
    Ok(DeployOutcome { away, ..outcome })
}

pub(super) fn roll_back(pass: &Pass<'_>, nodes: &[&Node]) -> Result<DeployOutcome, AnyError> {
    let planner = pass.create_planner();
    let plan = || {
        let plans = query_each(nodes, |node| planner.plan_rollback(node.name.as_str()));
        plans.into_iter().collect()
    };
    let plans: Vec<_> = plan()?;
    pass.check_keys(&plans)?;
    let review = pass.review(&plans, doubts::check_rollback(&plans))?;
    pass.apply(&Pass::identify(&[]), plans, review, &plan)
}

/// Returns the plans, and the nodes that cannot be reached, unless that is all of them.
fn skip_unreachable(
    results: Vec<Result<NodePlan<'_>, AnyError>>,
) -> Result<(Vec<NodePlan<'_>>, Vec<String>), AnyError> {
    let (mut planned, mut away) = (Vec::new(), Vec::new());
    for result in results {
        match result {
            Ok(plan) => planned.push(plan),
            Err(error) => match error.downcast_ref() {
                Some(NodeError::Unreachable { node, .. }) => {
                    away.push(node.clone());
                }
                _ => return Err(error),
            },
        }
    }
    if planned.is_empty() && !away.is_empty() {
        return Err(unreachable_error(&away));
    }
    Ok((planned, away))
}

fn note_renewals(planned: &[NodePlan<'_>], events: &Events) {
    let renewals = planned.iter().filter(|planned| planned.is_renewal());
    let names: Vec<&str> = renewals.map(NodePlan::name).collect();
    if !names.is_empty() {
        events.note(format!(
            "{}: only the certificates are renewed. `imgbuild deploy` applies the other changes since the \
             last deploy",
            names.join(", ")
        ));
    }
}
