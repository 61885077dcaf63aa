//! The rolling deploy: one node at a time, the leader last, each only after the previous one is
//! healthy. Non-members need neither the maintenance lock nor a quorum.

use super::cluster_health::{seen, trouble};
use super::new_generation::NewGeneration;
use super::upload::upload;
use super::{ClientOrder, DeployOptions, Effect, NodePlan, clocks};
use crate::addresses::{Addresses, MemberAddress};
use crate::api::{Endpoint, EndpointStatus, EtcdClient, MemberId};
use crate::kept_files::warn_about_kept_files;
use crate::leadership::move_leader;
use crate::maintenance_lock::{MaintenanceLock, MaintenanceLockError};
use crate::node::{BootAttempts, BootState, Loader};
use crate::patience::with_progress;
use crate::survey::{Survey, SurveyedMember};
use crate::unfinished::Unfinished;
use imgbuild_base::{AnyError, Events, Failure, event::Unit, with_causes};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

/// Polling interval while waiting for a node.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Maximum polling interval for a node that stays unhealthy. Each check costs a small board a
/// second.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(10);
/// How long to wait for an unhealthy cluster to recover before aborting. Busy members occasionally
/// miss a request, and restarted ones need a moment.
const UNHEALTHY_GRACE: Duration = Duration::from_secs(30);
/// Extra time on top of the trial: for the boot up to the initramfs, where the trial starts, and
/// for ssh to return after a rollback.
const REBOOT_MARGIN: Duration = Duration::from_secs(300);

/// The result of deploying one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DeployedNode {
    pub(super) node: String,
    pub(super) generation: u32,
    pub(super) took: Duration,
}

/// State of a rolling deploy.
struct Rollout<'a> {
    client: &'a EtcdClient,
    addresses: &'a [MemberAddress],
    options: DeployOptions,
    events: &'a Events,
    unfinished: Unfinished,
    record: Cell<Option<RolloutRecorder<'a>>>,
}

/// Records the deploy locally, before the first node changes.
pub(super) type RolloutRecorder<'a> = &'a dyn Fn() -> io::Result<()>;

/// A generation that has been uploaded to a node.
struct StoredGeneration {
    number: u32,
    /// Its boot loader entry.
    entry: String,
    target: NewGeneration,
}

/// Applies the plans to the nodes. `record` is called just before the first change, so not at all
/// if preparation fails. After a failure, finished nodes stay finished and the next deploy resumes
/// with the rest.
pub(super) fn roll(
    mut nodes: Vec<NodePlan<'_>>,
    client: &EtcdClient,
    addresses: &Addresses,
    options: DeployOptions,
    record: RolloutRecorder<'_>,
    events: &Events,
) -> Result<Vec<DeployedNode>, AnyError> {
    let roll = Rollout {
        client,
        addresses: &addresses.members,
        options,
        events,
        unfinished: Unfinished::begin(),
        record: Cell::new(Some(record)),
    };
    nodes.retain(|planned| planned.changes.effect != Effect::Nothing);
    let is_risky = |planned: &&NodePlan<'_>| {
        planned.changes.other_kernel && planned.state.loader == Loader::Firmware
    };
    if let Some(risky) = nodes.iter().find(is_risky)
        && !options.may_change_kernel
    {
        let error = Failure::Cluster.error(format!(
            "{} would boot a new kernel, and a Raspberry Pi cannot roll back from a kernel that hangs early in \
             boot",
            risky.name()
        ));
        return Err(error.hint(
            "pass --allow-kernel-change to accept that. One node is changed at a time; if the first does not \
             come back, you can repair its card in a minute: see \"Another kernel\" in docs/cards.md",
        ));
    }
    let survey = Survey::take(client, roll.addresses);
    roll.sort(&mut nodes, &survey);
    let lock = roll.acquire_lock(&nodes, &survey)?;
    clocks::advance(&nodes, &survey, addresses)?;
    let mut done = Vec::new();
    for planned in &nodes {
        if let Some(lock) = &lock {
            lock.check().map_err(|error| lock_error(&error))?;
        }
        let started = Instant::now();
        let generation = match planned.changes.effect {
            Effect::Nothing => continue,
            Effect::Certificates => roll.replace_certificates(planned)?,
            Effect::Etcd => roll.restart_etcd_on_trial(planned)?,
            Effect::Restart => roll.restart(planned)?,
            Effect::AwaitConfirmation => roll.await_confirmation(planned)?,
        };
        roll.unfinished.done(planned.name());
        if planned.changes.effect != Effect::Certificates {
            warn_about_kept_files(&planned.node, planned.name(), events);
        }
        done.push(DeployedNode {
            node: planned.name().to_owned(),
            generation,
            took: started.elapsed(),
        });
    }
    roll.record()?;
    Ok(done)
}

impl Rollout<'_> {
    /// Orders the nodes: those already on trial, then non-members, then members that are down, and
    /// the leader last.
    fn sort(&self, nodes: &mut [NodePlan<'_>], survey: &Survey) {
        nodes.sort_by_cached_key(|planned| {
            let is_late = match self.options.clients {
                ClientOrder::First => self.is_member(planned),
                ClientOrder::Last => !self.is_member(planned),
            };
            let member = seen(survey, planned.name());
            let serves = member.is_some_and(SurveyedMember::serves);
            let leads =
                survey.leader.is_some() && member.and_then(SurveyedMember::id) == survey.leader;
            let is_new = planned.changes.effect != Effect::AwaitConfirmation;
            (is_new, is_late, serves, leads)
        });
    }

    fn is_member(&self, planned: &NodePlan<'_>) -> bool {
        self.address(planned.name()).is_some()
    }

    /// Takes the maintenance lock. It is skipped without a quorum, when no other process can take
    /// it either, and with etcd's own authentication, when nodes do not update themselves.
    fn acquire_lock(
        &self,
        nodes: &[NodePlan<'_>],
        survey: &Survey,
    ) -> Result<Option<MaintenanceLock>, AnyError> {
        let interrupts = |planned: &NodePlan<'_>| {
            let effect = planned.changes.effect;
            self.is_member(planned) && !matches!(effect, Effect::Nothing | Effect::Certificates)
        };
        if survey.spare().is_none() || !nodes.iter().any(interrupts) {
            return Ok(None);
        }
        match MaintenanceLock::acquire(self.client, self.addresses, "imgbuild deploy", self.events)
        {
            Err(MaintenanceLockError::Api(error)) if error.is_denial() => Ok(None),
            Ok(taken) => Ok(Some(taken)),
            Err(error) => Err(lock_error(&error)),
        }
    }

    /// Calls the recorder, at most once.
    fn record(&self) -> Result<(), AnyError> {
        let record = self.record.take();
        record.map_or(Ok(()), |record| {
            record().map_err(|error| {
                AnyError::from(error).while_doing("nothing was changed on the nodes")
            })
        })
    }

    /// Replaces the certificates both in the next generation and in the running system.
    fn replace_certificates(&self, planned: &NodePlan<'_>) -> Result<u32, AnyError> {
        let stored = self.store(planned, upload(planned, self.events)?)?;
        self.record()?;
        let node = &planned.node;
        self.note_partly_applied(planned.name());
        let what = format!("replacing certificates on {}", planned.name());
        let task = self.events.start(what, None, Unit::Items);
        // In this order, an interruption between the two steps leaves a node that the next run
        // detects as unfinished.
        node.set_next_generation(stored.number, BootAttempts::Unlimited, &stored.entry)?;
        self.apply(planned, &stored)?;
        self.prune_other_generations(planned, stored.number)?;
        task.done();
        Ok(stored.number)
    }

    fn note_partly_applied(&self, node: &str) {
        let how = format!("{node} may have some of its new files, and needs the others");
        self.unfinished.now(how);
    }

    /// Sets the message shown on interruption while a node is on trial.
    fn note_on_trial(&self, node: &str) {
        let minutes = self.options.patience.as_secs().div_ceil(60);
        self.unfinished.now(format!(
            "{node} is running its new generation on trial, and rolls back in {minutes} min \
             unless this command is run again"
        ));
    }

    /// Restarts etcd with new settings. Unless it becomes healthy, the node reboots into the old
    /// ones.
    fn restart_etcd_on_trial(&self, planned: &NodePlan<'_>) -> Result<u32, AnyError> {
        self.check(planned)?;
        let stored = self.store(planned, upload(planned, self.events)?)?;
        self.take_out_of_service(planned)?;
        let before = planned.node.boot_state()?;
        let status = self.status(planned.name());
        self.record()?;
        self.note_on_trial(planned.name());
        let what = format!("restarting etcd on {}", planned.name());
        let task = self.events.start(what, None, Unit::Items);
        self.apply(planned, &stored)?;
        planned.node.restart_etcd(self.options.patience)?;
        self.wait(planned, stored.number, None, &before.failed, status)?;
        self.keep(planned, &stored)?;
        task.done();
        Ok(stored.number)
    }

    fn restart(&self, planned: &NodePlan<'_>) -> Result<u32, AnyError> {
        self.check(planned)?;
        let target = upload(planned, self.events)?;
        // Before the list exists: with GRUB and on a Pi, it would pass for a rollback target.
        self.prepare_restart(planned)?;
        let stored = self.store(planned, target)?;
        let node = &planned.node;
        self.record()?;
        let kept = [planned.state.running, stored.number];
        planned.boot_chain.apply(node, kept)?;
        self.note_on_trial(planned.name());
        node.set_next_generation(stored.number, BootAttempts::Some(1), &stored.entry)?;
        self.take_out_of_service(planned)?;
        let before = node.boot_state()?;
        let status = self.status(planned.name());
        node.reboot()?;
        let what = format!("restarting {}", planned.name());
        let task = self.events.start(what, None, Unit::Items);
        self.wait(
            planned,
            stored.number,
            Some(&before),
            &before.failed,
            status,
        )?;
        self.keep(planned, &stored)?;
        task.done();
        Ok(stored.number)
    }

    /// Resumes a deploy that was interrupted after the node changed. It is no longer known which
    /// units had failed before, so those that are failed now are ignored.
    fn await_confirmation(&self, planned: &NodePlan<'_>) -> Result<u32, AnyError> {
        let number = planned.state.running;
        let target = planned.source.target(&planned.node, &planned.state)?;
        self.record()?;
        self.note_on_trial(planned.name());
        let what = format!("waiting for {}", planned.name());
        let task = self.events.start(what, None, Unit::Items);
        self.wait(planned, number, None, &planned.state.failed, None)?;
        let entry = target.entry(number, self.options.patience);
        self.keep(
            planned,
            &StoredGeneration {
                number,
                entry,
                target,
            },
        )?;
        task.done();
        Ok(number)
    }

    /// Stores the list of a generation whose files have been uploaded.
    fn store(
        &self,
        planned: &NodePlan<'_>,
        target: NewGeneration,
    ) -> Result<StoredGeneration, AnyError> {
        let last = planned.state.generations.last_key_value();
        let number = last.map_or(0, |(number, _)| *number) + 1;
        planned.node.list(number, &target.list())?;
        Ok(StoredGeneration {
            number,
            entry: target.entry(number, self.options.patience),
            target,
        })
    }

    /// Runs the node's `before_restart` commands, if the cluster can still spare it.
    fn prepare_restart(&self, planned: &NodePlan<'_>) -> Result<(), AnyError> {
        if self.options.skip_before_restart {
            return Ok(());
        }
        self.check(planned)?;
        let what = format!("running before_restart on {}", planned.name());
        Ok(with_progress(&what, self.events, || {
            planned.node.before_restart()
        })?)
    }

    /// Copies the changed files into the running system.
    fn apply(&self, planned: &NodePlan<'_>, stored: &StoredGeneration) -> Result<(), AnyError> {
        let files: Vec<String> = planned.changes.files.iter().cloned().collect();
        let own = stored.target.own_layer();
        Ok(planned.node.apply(stored.number, own, &files)?)
    }

    /// Confirms the generation, and keeps one to roll back to.
    fn keep(&self, planned: &NodePlan<'_>, stored: &StoredGeneration) -> Result<(), AnyError> {
        let node = &planned.node;
        // A reboot releases the node's lock: take it again.
        node.hold()?;
        node.set_next_generation(stored.number, BootAttempts::Unlimited, &stored.entry)?;
        self.prune_other_generations(planned, stored.number)
    }

    /// Removes all generations except `number` and the one to roll back to.
    fn prune_other_generations(&self, planned: &NodePlan<'_>, number: u32) -> Result<(), AnyError> {
        let before = planned.state.proven();
        let before = before
            .filter(|before| *before != number)
            .or_else(|| planned.state.fallback(number));
        let kept: Vec<u32> = [number].into_iter().chain(before).collect();
        Ok(planned.node.prune_generations(&kept)?)
    }

    /// Waits briefly until the cluster can spare this node.
    fn check(&self, planned: &NodePlan<'_>) -> Result<(), AnyError> {
        if !self.is_member(planned) {
            return Ok(());
        }
        let deadline = Instant::now() + UNHEALTHY_GRACE;
        let survey = loop {
            let survey = Survey::take(self.client, self.addresses);
            // Restarting a member that is already down does no harm, and may repair it.
            if seen(&survey, planned.name()).is_some_and(|own| own.answer.is_err()) {
                return Ok(());
            }
            match trouble(&survey) {
                None => break survey,
                Some(_) if Instant::now() < deadline => std::thread::sleep(POLL_INTERVAL),
                Some(why) => {
                    let error =
                        Failure::Cluster.error(format!("the cluster is not healthy: {why}"));
                    return Err(error.hint("`imgbuild status` shows how to fix it"));
                }
            }
        };
        if survey.spare() == Some(0) && !self.options.may_interrupt {
            let error = Failure::Cluster.error(format!(
                "the cluster cannot accept writes while {} restarts: every healthy member is needed",
                planned.name()
            ));
            return Err(error.hint("pass --yes to accept that writes fail for a minute or two"));
        }
        Ok(())
    }

    /// Moves leadership away from the node. Checks the cluster again first, because the upload took
    /// time.
    fn take_out_of_service(&self, planned: &NodePlan<'_>) -> Result<(), AnyError> {
        self.check(planned)?;
        if let Some((id, at)) = self.member(planned.name())
            && self.addresses.len() > 1
        {
            move_leader(self.client, self.addresses, planned.name(), id, &at)?;
        }
        Ok(())
    }

    fn address(&self, node: &str) -> Option<&MemberAddress> {
        self.addresses
            .iter()
            .find(|address| address.node.as_deref() == Some(node))
    }

    fn status(&self, node: &str) -> Option<EndpointStatus> {
        let (status, _) = self.client.status(&self.address(node)?.endpoint).ok()?;
        Some(status)
    }

    fn member(&self, node: &str) -> Option<(MemberId, Endpoint)> {
        let address = self.address(node)?;
        Some((self.status(node)?.id(), address.endpoint.clone()))
    }

    /// Waits until the node is healthy on its new generation: its member has caught up, systemd has
    /// finished starting, no additional unit has failed, and the recipe's checks pass. For a
    /// reboot, `before` identifies the previous boot.
    fn wait(
        &self,
        planned: &NodePlan<'_>,
        number: u32,
        before: Option<&BootState>,
        failed_before: &BTreeSet<String>,
        status: Option<EndpointStatus>,
    ) -> Result<(), AnyError> {
        let name = planned.name();
        let deadline = Instant::now() + self.options.patience + REBOOT_MARGIN;
        let mut why = "it has not come back".to_owned();
        let mut serves_since = None;
        let (mut back_since, mut pause) = (None, POLL_INTERVAL);
        while Instant::now() < deadline {
            std::thread::sleep(pause);
            let Ok(now) = planned.node.boot_state() else {
                continue;
            };
            if before.is_some_and(|before| before.id == now.id) {
                continue;
            }
            if now.generation != number {
                return Err(failed_trial(format!(
                    "{name} rolled back to generation {}: {why}",
                    now.generation
                )));
            }
            let waited = back_since.get_or_insert_with(Instant::now).elapsed();
            pause = (waited / 5).clamp(POLL_INTERVAL, MAX_POLL_INTERVAL);
            let address = self.address(name);
            let served = address.map(|address| self.client.serves(&address.endpoint));
            if let Some(Err(error)) = served {
                why = format!("its member is not healthy: {}", error.reason());
                serves_since = None;
                continue;
            }
            let serves_since = *serves_since.get_or_insert_with(Instant::now);
            why = match planned.node.unhealthy(&now, failed_before) {
                Ok(None) => return Ok(()),
                Ok(Some(why)) => why,
                Err(_) => continue,
            };
            if serves_since.elapsed() > UNHEALTHY_GRACE
                && self.storage_version_upgraded(name, status.as_ref())
            {
                // Keep it anyway: the previous etcd could no longer read the data.
                self.events.warn(format!("{name} is not healthy: {why}"));
                return Ok(());
            }
        }
        // The trial has timed out, but the node has not rolled back yet.
        Err(failed_trial(format!(
            "{name} is not healthy with its new generation: {why}"
        )))
    }

    /// Whether the member's storage schema has moved to a newer minor version.
    fn storage_version_upgraded(&self, node: &str, before: Option<&EndpointStatus>) -> bool {
        let now = self.status(node);
        let now = now.filter(|now| now.storage_version.is_some());
        let minor = |status: &EndpointStatus| status.stored_as().map(|version| version.minor);
        match (before.and_then(minor), now.as_ref().and_then(minor)) {
            (Some(before), Some(now)) => now > before,
            _ => false,
        }
    }
}

fn lock_error(error: &MaintenanceLockError) -> AnyError {
    let error = Failure::Cluster.error(with_causes(error));
    error.hint("wait until it has finished, then run the same command again")
}

fn failed_trial(text: String) -> AnyError {
    Failure::Cluster.error(text).hint(
        "the remaining nodes were not changed. The journal of that boot and the node's console show what failed",
    )
}
