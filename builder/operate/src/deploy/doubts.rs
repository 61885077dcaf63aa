//! Finds the parts of a plan that its user may not expect, and is asked about.

use super::NodePlan;
use super::source::DeploySource;
use crate::stage::DeployEffect;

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
    further.chain(compare_targets(plans)).collect()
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
