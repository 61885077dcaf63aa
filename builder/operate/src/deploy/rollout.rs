//! Turns the plans of a deploy into changes for the [rollout loop](crate::rollout).

use super::new_generation::NewGeneration;
use super::{DeployEffect, NodeChanges, NodePlan, ca_restart, clocks};
use crate::node::kept_files;
use crate::node::{BootAttempts, NodeState, RemoteNode};
use crate::rollout::{
    ChangeImpact, NodeChange, Rollout, RolloutContext, RolloutOutcome, RolloutProgress,
};
use crate::{advice, updates};
use imgbuild_base::{AnyError, Epoch, Untrusted, with_causes};
use imgbuild_cluster::{ETCD_USERS, trust};
use std::cell::Cell;
use std::io;

/// Records the deploy locally, before the first node changes.
pub type RolloutRecorder<'a> = &'a dyn Fn() -> io::Result<()>;

/// The context of a deploy's changes.
pub(super) struct DeployRollout<'a> {
    pub(super) cx: RolloutContext<'a>,
    /// See [`crate::node::Generation::deploy`].
    pub(super) id: &'a str,
    pub(super) lock_time: Epoch,
    /// Called just before the first change, so not at all if preparation fails.
    pub(super) record: Cell<Option<RolloutRecorder<'a>>>,
}

impl DeployRollout<'_> {
    /// Applies the plans to the nodes.
    pub(super) fn apply_plans(
        &self,
        plans: &[NodePlan<'_>],
        progress: &mut RolloutProgress,
    ) -> Result<RolloutOutcome, AnyError> {
        let (changed, unchanged): (Vec<_>, Vec<_>) = plans.iter().partition(|plan| {
            plan.changes.effect != DeployEffect::Nothing || plan.state.in_rollout
        });
        unchanged.into_iter().try_for_each(remove_rejected)?;
        if changed.is_empty() {
            return self.record_once().map(|()| RolloutOutcome::Finished);
        }
        let rollout = Rollout::begin(self.cx, "imgbuild deploy")?;
        clocks::advance(&changed, &rollout.survey, self.cx)?;
        let deploys = changed.iter().map(|plan| NodeDeploy { plan, deploy: self });
        let ending = rollout.run(&deploys.collect::<Vec<_>>(), progress)?;
        if ending == RolloutOutcome::Finished {
            let expected = plans.iter().map(|plan| (plan.node, plan.state.running));
            rollout.verify_generations(expected, progress)?;
            ca_restart::await_rescued(self.cx, plans)?;
        }
        Ok(ending)
    }

    fn record_once(&self) -> Result<(), AnyError> {
        let recorded = self.record.take().map_or(Ok(()), |record| record());
        recorded
            .map_err(|error| AnyError::from(error).while_doing("nothing was changed on the nodes"))
    }
}

/// Once the recipe is back to what the node runs, `status` need not report the failure any more.
fn remove_rejected(plan: &NodePlan<'_>) -> Result<(), AnyError> {
    let state = &plan.state;
    if plan.installs_build() && state.failed_trials().next().is_some() {
        let kept: Vec<u32> = [state.running]
            .into_iter()
            .chain(state.fallback_generation(state.running))
            .collect();
        plan.node.prune_generations(&kept)?;
    }
    Ok(())
}

/// Whether a fallback would bring back a credential, or cut the node off from the new CA or the users of
/// its cluster.
fn forbids_fallback(changes: &NodeChanges) -> bool {
    let is_shared = |path: &String| path.starts_with(trust::DIR) || path == ETCD_USERS;
    !changes.credentials.taken_away.is_empty() || changes.files.iter().any(is_shared)
}

pub(super) struct NodeDeploy<'a, 'd> {
    pub(super) plan: &'a NodePlan<'a>,
    pub(super) deploy: &'a DeployRollout<'d>,
}

impl NodeChange for NodeDeploy<'_, '_> {
    type Prepared = NewGeneration;

    fn node(&self) -> RemoteNode<'_> {
        self.plan.node
    }

    fn planned_state(&self) -> &NodeState {
        &self.plan.state
    }

    fn impact(&self) -> ChangeImpact {
        let changes = &self.plan.changes;
        let mut impact = ChangeImpact::default();
        match changes.effect {
            DeployEffect::Nothing | DeployEffect::AwaitConfirmation => impact.is_resumed = true,
            DeployEffect::Certificates => {
                impact.changes_etcd_users = changes.files.contains(ETCD_USERS)
            }
            DeployEffect::Etcd => impact.stops_etcd = true,
            DeployEffect::Live => {
                impact.stops_etcd = changes.stops_etcd();
                impact.stops_services = changes.stops_services();
                impact.spares_units = changes.spares_units();
            }
            DeployEffect::Restart => impact = ChangeImpact::reboot(),
        }
        impact.is_rescue = self.plan.is_rescue;
        impact.is_trial = !matches!(
            changes.effect,
            DeployEffect::Nothing | DeployEffect::Certificates
        );
        impact
    }

    fn activity(&self) -> String {
        let doing = match self.plan.changes.effect {
            DeployEffect::Nothing | DeployEffect::AwaitConfirmation => "waiting for",
            DeployEffect::Certificates if self.impact().changes_etcd_users => {
                "changing etcd's users on"
            }
            DeployEffect::Certificates => "replacing certificates on",
            DeployEffect::Etcd => "restarting etcd on",
            DeployEffect::Live => "updating",
            DeployEffect::Restart => "restarting",
        };
        format!("{doing} {}", self.plan.name())
    }

    fn prepare(&self) -> Result<NewGeneration, AnyError> {
        let mut target = match &self.plan.upload {
            Some(upload) => upload.run(self.plan.recipient(), self.deploy.cx.events)?,
            None => self
                .plan
                .source
                .target_generation(&self.plan.node, &self.plan.state)?,
        };
        target.loaded_ca = self.plan.loaded_ca;
        if self.plan.installs_build() {
            target.deploy = Some(self.deploy.id.to_owned());
            target
                .revoked
                .clone_from(&self.plan.changes.credentials.revoked);
        }
        if let Some(reboot) = self.plan.reboot() {
            self.deploy.cx.data_guard().check_turn(&reboot)?;
        }
        Ok(target)
    }

    fn apply(&self, target: &NewGeneration) -> Result<u32, AnyError> {
        let NodePlan { node, state, .. } = self.plan;
        if let Some(reboot) = self.plan.reboot().filter(|_| self.plan.installs_build()) {
            self.deploy.cx.data_guard().carry(&reboot)?;
        }
        // Not before the hand-over, which may fail: to older versions, a generation that has a list
        // passes for a rollback target.
        let number = self.store_list(target)?;
        self.deploy.record_once()?;
        if forbids_fallback(&self.plan.changes) {
            node.forbid_fallback()?;
        }
        match self.plan.changes.effect {
            DeployEffect::Nothing | DeployEffect::AwaitConfirmation => {}
            DeployEffect::Certificates => {
                // In this order, the next run detects an interruption between the two steps.
                self.select_generation(target, number, BootAttempts::Unlimited)?;
                self.copy_files(target, number)?;
            }
            DeployEffect::Etcd => {
                self.copy_files(target, number)?;
                node.restart_etcd(self.deploy.cx.options.patience)?;
            }
            DeployEffect::Live => node.switch(
                number,
                self.deploy.cx.options.patience,
                &self.plan.changes.switch_input(),
            )?,
            DeployEffect::Restart => {
                self.block_replaced_release(target);
                self.plan.boot_chain.apply(node, [state.running, number])?;
                self.select_generation(target, number, BootAttempts::Some(1))?;
                node.reboot()?;
            }
        }
        Ok(number)
    }

    fn confirm(&self, target: &NewGeneration, number: u32) -> Result<(), AnyError> {
        if self.impact().is_trial {
            self.select_generation(target, number, BootAttempts::Unlimited)?;
            if self.plan.installs_build() {
                // From now on, only the recipe's directories persist.
                self.plan.node.carry_directories(&[])?;
            }
            self.warn_about_state();
        }
        self.prune_other_generations(number)
    }
}

impl NodeDeploy<'_, '_> {
    /// The deploy has succeeded at this point, so a node that does not answer is not an error.
    fn warn_about_state(&self) {
        let (name, events) = (self.plan.name(), self.deploy.cx.events);
        let state = match self.plan.node.health() {
            Ok(state) => state,
            Err(error) => {
                let why = error.reason();
                return events.warn(format!("cannot check the files and disks of {name}: {why}"));
            }
        };
        if let Some(finding) = kept_files::describe(name, &state) {
            events.warn(format!("{finding}; {}", kept_files::REMEDY));
        }
        for advice in advice::check_sizes(name, &state) {
            events.warn(format!("{}; {}", advice.finding, advice.remedy));
        }
    }

    /// Keeps the next automatic update from undoing this deploy. Nodes refuse the release of an older
    /// lock in any case.
    fn block_replaced_release(&self, target: &NewGeneration) {
        let (state, cx) = (&self.plan.state, self.deploy.cx);
        let running = state.generations.get(&state.running);
        let replaced = running.filter(|running| !target.has_same_system(running));
        let Some((release, time)) = replaced.and_then(|it| it.release.as_ref()?.split_once(' '))
        else {
            return;
        };
        let is_older = time
            .parse()
            .is_ok_and(|it: u64| it < self.deploy.lock_time.seconds());
        if is_older && self.plan.installs_build() {
            return;
        }
        let release = Untrusted(release).to_string();
        match updates::block_release(cx.client, &cx.addresses.members, &release, self.plan.name()) {
            Ok(()) => cx.events.warn_once(format!(
                "no node will install release {release} again, until `imgbuild updates NAME resume`"
            )),
            Err(error) => cx.events.warn(format!(
                "cannot keep the nodes from installing release {release} again: {}. Run `imgbuild \
                 updates NAME pause`",
                with_causes(&error)
            )),
        }
    }

    /// Makes the uploaded files a generation, and returns its number.
    fn store_list(&self, target: &NewGeneration) -> Result<u32, AnyError> {
        if self.impact().is_resumed {
            return Ok(self.plan.state.running);
        }
        let last = self.plan.state.generations.last_key_value();
        let number = last.map_or(0, |(number, _)| *number) + 1;
        self.plan
            .node
            .upload_list(number, &target.render_file_list())?;
        Ok(number)
    }

    /// Selects the generation for the next boot.
    fn select_generation(
        &self,
        target: &NewGeneration,
        number: u32,
        tries: BootAttempts,
    ) -> Result<(), AnyError> {
        let entry = target.render_boot_entry(number, self.deploy.cx.options.patience);
        Ok(self.plan.node.set_next_generation(number, tries, &entry)?)
    }

    /// Copies the changed files into the running system.
    fn copy_files(&self, target: &NewGeneration, number: u32) -> Result<(), AnyError> {
        let files = Vec::from_iter(self.plan.changes.list_copied_files());
        Ok(self
            .plan
            .node
            .apply_files(number, target.node_layer_path(), &files)?)
    }

    /// Removes all generations except `number` and the one to roll back to.
    fn prune_other_generations(&self, number: u32) -> Result<(), AnyError> {
        let state = &self.plan.state;
        let before = state.rollback_target().filter(|before| *before != number);
        let before = before.or_else(|| state.fallback_generation(number));
        let kept: Vec<u32> = [number].into_iter().chain(before).collect();
        Ok(self.plan.node.prune_generations(&kept)?)
    }
}
