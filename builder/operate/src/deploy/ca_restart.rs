//! Restarts etcd if the CA certificate in its memory would fail before the new certificates do.

use super::plan::DeployPlanner;
use super::{DeployEffect, NodePlan};
use crate::api::is_refused_as_expired;
use crate::node::loaded_ca::leaf_period;
use crate::node::{CaPeriod, LoadedCa};
use crate::progress::patience::{PollResult, wait_for};
use crate::rollout::RolloutContext;
use imgbuild_base::{AnyError, Classified, Epoch, ErrorClass, Failure, date};
use imgbuild_engine::project::epoch::system_time;

/// No member would pass the trial of a deploy, because the others would refuse it.
#[derive(Debug, thiserror::Error)]
#[error("the members refuse each other's certificates")]
pub(super) struct RefusedPeers;

impl Classified for RefusedPeers {
    fn class(&self) -> ErrorClass {
        Failure::Cluster.hint("run `imgbuild renew NAME`")
    }
}

impl<'a> DeployPlanner<'a> {
    /// Completes a member's plan with the restart, if that is needed, and with the record for the next plan.
    pub(super) fn with_loaded_ca(&self, mut plan: NodePlan<'a>) -> Result<NodePlan<'a>, AnyError> {
        let is_member = (self.recipe.members()).any(|member| member.name.as_str() == plan.name());
        let is_refusing = self.refuses_valid_certificate(&plan);
        let is_settled = match plan.changes.effect {
            DeployEffect::AwaitConfirmation => true,
            DeployEffect::Nothing => plan.state.booted.is_none() && !is_refusing,
            _ => plan.state.is_outdated(),
        };
        let Some(new) = self.cas.period().filter(|_| is_member && !is_settled) else {
            return Ok(plan);
        };
        plan.loaded_ca = Some(new);
        let restarts = plan.changes.effect == DeployEffect::Restart || plan.changes.stops_etcd();
        if restarts && self.survey.failure_tolerance().is_some() {
            return Ok(plan);
        }
        let loaded = if is_refusing {
            LoadedCa::Unknown
        } else {
            self.cas.find_loaded(&plan.node, &plan.state)?
        };
        // A time server may yet correct a node's clock that is ahead.
        let now = plan
            .state
            .time
            .unwrap_or_else(system_time)
            .min(system_time());
        match (
            find_fault(loaded, now, self.cas.leaf_period().until),
            loaded,
        ) {
            (Some(fault), _) => {
                let why = format!("etcd must load its CA certificate again: {fault}");
                plan.changes.outline.notable.insert(why);
                plan.changes.restart_etcd();
                plan.refuses_peers = self.recipe.members().count() > 1
                    && self.has_invalid_certificates(&plan, loaded)
                    && self.lacks_quorum(&plan.node, &plan.state);
            }
            (None, LoadedCa::Known(old)) if !restarts => plan.loaded_ca = Some(old.intersect(new)),
            (None, _) => {}
        }
        Ok(plan)
    }

    /// Completes the plan of a renewal. It changes nothing that could keep etcd from starting, so its trial
    /// can do without a quorum.
    pub(super) fn finish_renewal(&self, plan: NodePlan<'a>) -> Result<NodePlan<'a>, AnyError> {
        let mut plan = self.with_loaded_ca(plan)?;
        plan.is_rescue = plan.refuses_peers;
        self.with_upload(plan)
    }

    /// Whether etcd has refused our certificate as expired although it is valid by the node's clock.
    fn refuses_valid_certificate(&self, plan: &NodePlan<'_>) -> bool {
        let is_valid = |time| self.cas.leaf_period().contains(time);
        self.find_failure(plan).is_some_and(is_refused_as_expired)
            && plan.state.time.is_some_and(is_valid)
    }

    fn find_failure(&self, plan: &NodePlan<'_>) -> Option<&str> {
        let member = self.survey.find_by_name(plan.name())?;
        member.answer.as_ref().err().map(String::as_str)
    }

    /// Whether the member's CA or its own certificates are not valid by its clock.
    fn has_invalid_certificates(&self, plan: &NodePlan<'_>, loaded: LoadedCa) -> bool {
        let now = plan.state.time.unwrap_or_else(system_time);
        let is_invalid = |period: CaPeriod| !period.contains(now);
        let is_ca_invalid = match loaded {
            LoadedCa::Known(period) => is_invalid(period),
            // Without a quorum, etcd does not even begin a handshake.
            LoadedCa::Unknown => self.find_failure(plan).is_some(),
        };
        is_ca_invalid || leaf_period(&plan.state).is_some_and(is_invalid)
    }
}

/// Returns the reason why a CA certificate does not do from `now` until `end`.
fn find_fault(loaded: LoadedCa, now: Epoch, end: Epoch) -> Option<String> {
    match loaded {
        LoadedCa::Unknown => Some("the former one may not last as long".to_owned()),
        LoadedCa::Known(period) if now < period.from => Some(format!(
            "the former one is not valid before {}",
            date(period.from)
        )),
        LoadedCa::Known(period) => (period.until < end)
            .then(|| format!("the former one may expire on {}", date(period.until))),
    }
}

/// Waits until the members accept writes, if their trials have not shown that. A cluster of which some members
/// were left out may stay without a quorum.
pub(super) fn await_rescued(
    cx: RolloutContext<'_>,
    plans: &[NodePlan<'_>],
) -> Result<(), AnyError> {
    let find_plan = |name: &str| plans.iter().find(|plan| plan.name() == name);
    let members = cx.addresses.members.iter();
    let members =
        members.map(|member| Some((find_plan(member.node.as_deref()?)?, &member.endpoint)));
    let mut rescued: Vec<_> = members.collect::<Option<_>>().unwrap_or_default();
    rescued.retain(|(plan, _)| plan.is_rescue && plan.refuses_peers);
    let look = || {
        let failure = rescued.iter().find_map(|(plan, endpoint)| {
            let error = cx.client.check_writing(endpoint).err()?;
            Some(format!("{}: {}", plan.name(), error.reason()))
        });
        failure.map_or(PollResult::Done(()), PollResult::NotYet)
    };
    wait_for("waiting for a quorum", cx.options.patience, cx.events, look).map_err(|why| {
        let text = format!("the members have their new certificates, but accept no writes: {why}");
        Failure::Cluster
            .error(text)
            .hint("run `imgbuild status NAME`")
    })
}
