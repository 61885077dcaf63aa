//! Finds the parts of a plan that its user may not expect, and is asked about.

use super::NodePlan;
use super::source::DeploySource;
use crate::stage::DeployEffect;
use crate::survey::Survey;
use imgbuild_base::{Epoch, date};
use imgbuild_cluster::CERTIFICATES_UNTIL;
use imgbuild_engine::project::request::BuildRequest;

/// Describes how the request's lock is older than the node's, as in a checkout from before the last
/// `lock` or `renew`.
pub(super) fn compare_locks(
    request: &BuildRequest,
    plan: &NodePlan<'_>,
    survey: &Survey,
) -> Option<String> {
    if plan.changes.effect == DeployEffect::Nothing {
        return None;
    }
    compare_packages(request, plan).or_else(|| compare_certificates(request, plan, survey))
}

fn compare_packages(request: &BuildRequest, plan: &NodePlan<'_>) -> Option<String> {
    let new = request.times.now;
    let old = plan.state.packages_locked.filter(|old| new < *old)?;
    Some(format!(
        "this lock is from {}, and older than that of {}, from {}: if the node was updated or deployed \
         from a different checkout, use that lock",
        date(new),
        plan.name(),
        date(old)
    ))
}

fn compare_certificates(
    request: &BuildRequest,
    plan: &NodePlan<'_>,
    survey: &Survey,
) -> Option<String> {
    let DeploySource::Built(system) = &plan.source else {
        return None;
    };
    let text = std::str::from_utf8(system.own.file(CERTIFICATES_UNTIL)?).ok()?;
    let new = Epoch::from_u32(text.trim().parse().ok()?);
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
            "the certificates of {} are valid until {}, but this deploy installs ones that expire on \
             {}: if they were renewed in a different checkout, use its lock",
            plan.name(),
            date(old),
            date(new)
        )
    })
}

/// Describes the ways in which a rollback does more than undo the last deploy.
pub(super) fn check_rollback(plans: &[NodePlan<'_>]) -> Vec<String> {
    let further = plans.iter().filter_map(|plan| {
        let (state, name) = (&plan.state, plan.name());
        let failed = state.failed_trials().find(|it| *it > state.running)?;
        (plan.changes.effect == DeployEffect::Restart && !state.is_changing()).then(|| {
            format!(
                "{name} has already rolled back from generation {failed}: this also undoes generation {}",
                state.running
            )
        })
    });
    let revoked = plans.iter().filter_map(check_revoked_ca);
    further
        .chain(compare_targets(plans))
        .chain(revoked)
        .collect()
}

fn check_revoked_ca(plan: &NodePlan<'_>) -> Option<String> {
    let (state, name) = (&plan.state, plan.name());
    let number = match plan.source {
        DeploySource::Before(number) if number != state.running => number,
        _ => return None,
    };
    let [running, target] = [state.running, number].map(|it| state.generations.get(&it));
    let risk = match [running?, target?].map(|it| plan.node.node_layer_entries(it)) {
        [Ok(running), Ok(target)] if target.trusted_cas().is_subset(&running.trusted_cas()) => {
            return None;
        }
        [Ok(_), Ok(_)] => "trusts",
        _ => "cannot be read, and may trust",
    };
    Some(format!(
        "generation {number} of {name} {risk} a CA that was replaced: revoked keys would work again, \
         until the next deploy"
    ))
}

fn compare_targets(plans: &[NodePlan<'_>]) -> Option<String> {
    let mut groups: Vec<(Option<&str>, Vec<&str>)> = Vec::new();
    for plan in plans {
        let DeploySource::Before(number) = plan.source else {
            continue;
        };
        let target = plan.state.generations.get(&number)?;
        // Without an ID, only a generation that came with the image can be told apart.
        let is_factory = target.parts.last()?.2.contains("/20-");
        let deploy = target.deploy.as_deref().or(is_factory.then_some("image"));
        match groups.iter_mut().find(|(same, _)| *same == deploy) {
            Some((_, names)) => names.push(plan.name()),
            None => groups.push((deploy, vec![plan.name()])),
        }
    }
    let groups: Vec<String> = groups.iter().map(|(_, names)| names.join(", ")).collect();
    (groups.len() > 1).then(|| {
        format!(
            "the nodes would run generations from different deploys ({}): to roll back only the nodes \
             that the last deploy has changed, pass --node",
            groups.join("; ")
        )
    })
}
