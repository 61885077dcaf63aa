//! Turns the plans of a deploy into changes for the [rollout loop](crate::rollout).

use super::new_generation::NewGeneration;
use super::{Effect, NodePlan, clocks};
use crate::node::{BootAttempts, Loader, RemoteNode};
use crate::rollout::{Change, ChangedNode, Impact, Rollout, RolloutContext};
use crate::{advice, kept_files};
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::ETCD_USERS;
use std::cell::Cell;
use std::io;

/// Records the deploy locally, before the first node changes.
pub(super) type RolloutRecorder<'a> = &'a dyn Fn() -> io::Result<()>;

/// Applies the plans to the nodes. `record` is called just before the first change, so not at all
/// if preparation fails.
pub(super) fn roll(
    mut plans: Vec<NodePlan<'_>>,
    cx: RolloutContext<'_>,
    record: RolloutRecorder<'_>,
) -> Result<Vec<ChangedNode>, AnyError> {
    let record = Cell::new(Some(record));
    let record_once = || {
        let recorded = record.take().map_or(Ok(()), |record| record());
        recorded
            .map_err(|error| AnyError::from(error).while_doing("nothing was changed on the nodes"))
    };
    plans.retain(|plan| plan.changes.effect != Effect::Nothing || plan.state.in_rollout);
    if plans.is_empty() {
        return record_once().map(|()| Vec::new());
    }
    let rollout = Rollout::begin(cx, "imgbuild deploy")?;
    clocks::advance(&plans, &rollout.survey, cx.addresses)?;
    let deploys = plans.iter().map(|plan| NodeDeploy {
        plan,
        cx,
        record: &record_once,
    });
    rollout.run(&deploys.collect::<Vec<_>>())
}

pub(super) fn refuse_new_pi_kernel(plans: &[NodePlan<'_>]) -> Result<(), AnyError> {
    let is_risky =
        |plan: &&NodePlan<'_>| plan.changes.other_kernel && plan.state.loader == Loader::Firmware;
    let Some(risky) = plans.iter().find(is_risky) else {
        return Ok(());
    };
    let error = Failure::Cluster.error(format!(
        "{} would boot a new kernel, and a Raspberry Pi cannot roll back from a kernel that hangs early in boot",
        risky.name()
    ));
    Err(error.hint(
        "pass --allow-kernel-change to accept that. One node is changed at a time; if the first does not \
         come back, you can repair its card in a minute: see \"Another kernel\" in docs/cards.md",
    ))
}

struct NodeDeploy<'a> {
    plan: &'a NodePlan<'a>,
    cx: RolloutContext<'a>,
    record: &'a dyn Fn() -> Result<(), AnyError>,
}

impl Change for NodeDeploy<'_> {
    type Prepared = NewGeneration;

    fn node(&self) -> RemoteNode<'_> {
        self.plan.node
    }

    fn impact(&self) -> Impact {
        let changes = &self.plan.changes;
        let mut impact = Impact::default();
        match changes.effect {
            Effect::Nothing | Effect::AwaitConfirmation => impact.is_resumed = true,
            Effect::Certificates => impact.changes_etcd_users = changes.files.contains(ETCD_USERS),
            Effect::Etcd => impact.stops_etcd = true,
            Effect::Live => {
                impact.stops_etcd = changes.stops_etcd();
                impact.stops_services = changes.stops_services();
            }
            Effect::Restart => impact = Impact::reboot(),
        }
        impact.is_trial = !matches!(changes.effect, Effect::Nothing | Effect::Certificates);
        impact
    }

    fn activity(&self) -> String {
        let doing = match self.plan.changes.effect {
            Effect::Nothing | Effect::AwaitConfirmation => "waiting for",
            Effect::Certificates => "replacing certificates on",
            Effect::Etcd => "restarting etcd on",
            Effect::Live => "updating",
            Effect::Restart => "restarting",
        };
        format!("{doing} {}", self.plan.name())
    }

    fn prepare(&self) -> Result<NewGeneration, AnyError> {
        match &self.plan.upload {
            Some(upload) => upload.run(self.plan.recipient(), self.cx.events),
            None => self.plan.source.target(&self.plan.node, &self.plan.state),
        }
    }

    fn apply(&self, target: &NewGeneration) -> Result<u32, AnyError> {
        let NodePlan { node, state, .. } = self.plan;
        // Not before the hand-over, which may fail: with GRUB and on a Pi, a generation that has a
        // list passes for a rollback target.
        let number = self.store_list(target)?;
        (self.record)()?;
        match self.plan.changes.effect {
            Effect::Nothing | Effect::AwaitConfirmation => {}
            Effect::Certificates => {
                // In this order, the next run detects an interruption between the two steps.
                self.select(target, number, BootAttempts::Unlimited)?;
                self.copy_files(target, number)?;
            }
            Effect::Etcd => {
                self.copy_files(target, number)?;
                node.restart_etcd(self.cx.options.patience)?;
            }
            Effect::Live => node.switch(
                number,
                self.cx.options.patience,
                &self.plan.changes.orders(),
            )?,
            Effect::Restart => {
                self.plan.boot_chain.apply(node, [state.running, number])?;
                self.select(target, number, BootAttempts::Some(1))?;
                node.reboot()?;
            }
        }
        Ok(number)
    }

    fn confirm(&self, target: &NewGeneration, number: u32) -> Result<(), AnyError> {
        if self.impact().is_trial {
            self.select(target, number, BootAttempts::Unlimited)?;
            self.warn_about_state();
        }
        self.prune_other_generations(number)
    }
}

impl NodeDeploy<'_> {
    /// The deploy has succeeded at this point, so a node that does not answer is not an error.
    fn warn_about_state(&self) {
        let (name, events) = (self.plan.name(), self.cx.events);
        let Ok(state) = self.plan.node.health() else {
            return;
        };
        if let Some(finding) = kept_files::describe(name, &state) {
            events.warn(format!("{finding}; {}", kept_files::REMEDY));
        }
        for advice in advice::check_sizes(name, &state) {
            events.warn(format!("{}; {}", advice.finding, advice.remedy));
        }
    }

    /// Makes the uploaded files a generation, and returns its number.
    fn store_list(&self, target: &NewGeneration) -> Result<u32, AnyError> {
        if self.impact().is_resumed {
            return Ok(self.plan.state.running);
        }
        let last = self.plan.state.generations.last_key_value();
        let number = last.map_or(0, |(number, _)| *number) + 1;
        self.plan.node.list(number, &target.list())?;
        Ok(number)
    }

    /// Selects the generation for the next boot.
    fn select(
        &self,
        target: &NewGeneration,
        number: u32,
        tries: BootAttempts,
    ) -> Result<(), AnyError> {
        let entry = target.entry(number, self.cx.options.patience);
        Ok(self.plan.node.set_next_generation(number, tries, &entry)?)
    }

    /// Copies the changed files into the running system.
    fn copy_files(&self, target: &NewGeneration, number: u32) -> Result<(), AnyError> {
        let files: Vec<String> = self.plan.changes.files.iter().cloned().collect();
        Ok(self.plan.node.apply(number, target.own_layer(), &files)?)
    }

    /// Removes all generations except `number` and the one to roll back to.
    fn prune_other_generations(&self, number: u32) -> Result<(), AnyError> {
        let state = &self.plan.state;
        let before = state.proven().filter(|before| *before != number);
        let before = before.or_else(|| state.fallback(number));
        let kept: Vec<u32> = [number].into_iter().chain(before).collect();
        Ok(self.plan.node.prune_generations(&kept)?)
    }
}
