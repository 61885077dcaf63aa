//! The loop with which `deploy`, `upgrade`, `renew` and `reboot` change one node at a time.
//! Automatic updates take the same steps on the node (`overlays/updates/update`).

mod change;
mod history;
mod progress;
mod spare;
mod wait;

pub(crate) use change::{ChangeImpact, NodeChange, RolloutContext};
pub use change::{ClientOrder, RolloutOptions};
pub(crate) use progress::{RolloutOutcome, RolloutProgress};
pub use wait::SETTLE_TIME;
pub(crate) use wait::await_health;

use crate::maintenance_lock::{MaintenanceLock, MaintenanceLockError};
use crate::node::{NodeError, NodeProblem, ProblemKind, RemoteNode, query_each};
use crate::progress::patience::with_progress;
use crate::progress::unfinished::OperationGuard;
use crate::survey::leadership::move_leader;
use crate::survey::{Survey, SurveyedMember};
use imgbuild_base::{AnyError, Failure, event::Unit, with_causes};
use progress::ChangedNode;
use std::time::Instant;
use wait::{Baseline, WaitOutcome};

/// A rollout in progress. It holds the maintenance lock until it is dropped.
pub(crate) struct Rollout<'a> {
    cx: RolloutContext<'a>,
    /// The members at the start.
    pub(crate) survey: Survey,
    lock: Option<MaintenanceLock>,
    unfinished: OperationGuard,
}

impl<'a> Rollout<'a> {
    /// Takes the maintenance lock in the name of `command`.
    pub(crate) fn begin(cx: RolloutContext<'a>, command: &str) -> Result<Self, AnyError> {
        cx.options.check_names(cx.recipe)?;
        let unfinished = OperationGuard::begin();
        let survey = Survey::take(cx.client, &cx.addresses.members);
        let lock = acquire_lock(cx, &survey, command)?;
        Ok(Self {
            cx,
            survey,
            lock,
            unfinished,
        })
    }

    /// Makes the changes, and stops at the first failure. Finished nodes stay finished.
    pub(crate) fn run(
        &self,
        changes: &[impl NodeChange],
        progress: &mut RolloutProgress,
    ) -> Result<RolloutOutcome, AnyError> {
        let ordered = self.order_changes(changes, &progress.postponed);
        for (index, (change, _)) in ordered.iter().enumerate() {
            let (node, started) = (change.node(), Instant::now());
            let mut unrepaired = Vec::new();
            let generation = match self.change_node(*change, &mut unrepaired) {
                Ok(generation) => generation,
                Err(error) => {
                    let rest = ordered.iter().skip(index + 1);
                    let rest = rest.map(|(other, problems)| (other.node().name, &problems[..]));
                    return progress.postpone_or_fail(
                        node.name,
                        &unrepaired,
                        rest,
                        error,
                        self.cx.events,
                    );
                }
            };
            self.unfinished.mark_done(node.name);
            progress.done.push(ChangedNode {
                node: node.name.to_owned(),
                generation,
                took: started.elapsed(),
            });
        }
        Ok(RolloutOutcome::Finished)
    }

    /// Fails if a node no longer runs its new generation, or else the given one. Its lock may have
    /// been lost while the others were changed.
    pub(crate) fn verify_generations<'n>(
        &self,
        expected: impl Iterator<Item = (RemoteNode<'n>, u32)>,
        progress: &RolloutProgress,
    ) -> Result<(), AnyError> {
        let expected: Vec<_> = expected.collect();
        if expected.len() == 1 {
            return Ok(());
        }
        let states = query_each(&expected, |(node, _)| node.generations());
        for ((node, unchanged), state) in expected.iter().zip(states) {
            let done = progress.done.iter().rfind(|done| done.node == node.name);
            let generation = done.map_or(*unchanged, |done| done.generation);
            let state = state?;
            if state.running != generation || state.is_changing() {
                return Err(NodeError::Changed(node.name.to_owned()).into());
            }
        }
        Ok(())
    }

    /// Changes one node. If it rolls back only because of checks that it failed before too, those are
    /// put into `unrepaired`.
    fn change_node(
        &self,
        change: &impl NodeChange,
        unrepaired: &mut Vec<NodeProblem>,
    ) -> Result<u32, AnyError> {
        let (node, impact) = (change.node(), change.impact());
        let problems = self.check_spare(&node, impact)?;
        node.lock_unchanged(change.planned_state())?;
        let prepared = change.prepare()?;
        let record = self.record_state(&node, impact, problems)?;
        let generation = self.finish_on_error(&node, || {
            self.hand_over(&node, impact, &record.current)?;
            self.note_changing(node.name, impact);
            let task = self.cx.events.start(change.activity(), None, Unit::Items);
            let generation = change.apply(&prepared)?;
            let verdict = self.wait_for_change(&node, generation, impact, &record);
            if matches!(verdict, WaitOutcome::Healthy | WaitOutcome::Irreversible(_)) {
                self.restore_lock_and_record(change, generation, &record)?;
                change.confirm(&prepared, generation)?;
            } else if impact.is_trial {
                *unrepaired = verdict.unrepaired_checks(&record.baseline);
            }
            verdict.into_result(node.name, impact)?;
            task.done();
            Ok(generation)
        })?;
        self.finish_node(&node)?;
        Ok(generation)
    }

    /// Takes the steps up to the hand-over, and powers the node off. It takes the last one itself,
    /// after its next boot.
    pub(crate) fn shut_down(&self, node: &RemoteNode<'_>) -> Result<(), AnyError> {
        let impact = ChangeImpact::reboot();
        let problems = self.check_spare(node, impact)?;
        let record = self.record_state(node, impact, problems)?;
        self.finish_on_error(node, || {
            self.hand_over(node, impact, &record.current)?;
            Ok(node.power_off()?)
        })
    }

    /// Orders the changes: interrupted ones, unhealthy nodes, non-members, the leader, and last the
    /// postponed ones. Each comes with its node's problems.
    fn order_changes<'c, C: NodeChange>(
        &self,
        changes: &'c [C],
        postponed: &[String],
    ) -> Vec<(&'c C, Vec<NodeProblem>)> {
        if let [only] = changes {
            return vec![(only, Vec::new())];
        }
        let nodes: Vec<_> = changes.iter().map(NodeChange::node).collect();
        let problems = with_progress("checking the nodes", self.cx.events, || {
            query_each(&nodes, RemoteNode::problems_or_failure)
        });
        let mut ordered: Vec<_> = changes.iter().zip(problems).collect();
        ordered.sort_by_key(|(change, problems)| {
            let name = change.node().name;
            let member = self.survey.find_by_name(name);
            let is_down = member.is_some_and(|member| !member.is_serving());
            let is_unhealthy = problems.iter().any(spare::blocks_others);
            let is_late = match self.cx.options.clients {
                ClientOrder::First => self.cx.member_address(name).is_some(),
                ClientOrder::Last => self.cx.member_address(name).is_none(),
            };
            let leader = self.survey.leader;
            let leads = leader.is_some() && member.and_then(SurveyedMember::id) == leader;
            let is_new = !change.impact().is_resumed;
            let is_postponed = postponed.iter().any(|it| it == name);
            // A node on trial keeps all others from stopping.
            let can_wait = !change.planned_state().on_trial;
            (
                is_postponed,
                can_wait,
                is_new,
                !is_down,
                !is_unhealthy,
                is_late,
                leads,
            )
        });
        ordered
    }

    /// Fails unless the cluster can spare the node. Returns the node's problems.
    fn check_spare(
        &self,
        node: &RemoteNode<'_>,
        impact: ChangeImpact,
    ) -> Result<Vec<NodeProblem>, AnyError> {
        spare::check_etcd(self.cx, node.name, impact)?;
        let what = format!("checking {}", node.name);
        let problems = with_progress(&what, self.cx.events, || {
            wait::current_problems(self.cx, node)
        });
        let problems = self.warn_if_refused(problems)?.unwrap_or_default();
        spare::check_peers(self.cx, node.name, impact, &problems)?;
        Ok(problems)
    }

    /// Stores the node's problems on the node, for a run that has to resume this one.
    fn record_state(
        &self,
        node: &RemoteNode<'_>,
        impact: ChangeImpact,
        current: Vec<NodeProblem>,
    ) -> Result<NodeRecord, AnyError> {
        let is_resumed_trial = impact.is_trial && impact.is_resumed;
        // The generation on trial may have caused the current problems.
        let before: &[NodeProblem] = if is_resumed_trial { &[] } else { &current };
        let stored = self
            .warn_if_refused(node.record_problems(before))?
            .flatten();
        let had_record = current.iter().any(|it| it.kind == ProblemKind::Unfinished);
        let status = self.cx.member_status(node.name);
        Ok(NodeRecord {
            is_missing: stored.is_none() || is_resumed_trial && !had_record,
            baseline: Baseline {
                boot_id: node.boot_state()?.id,
                problems: stored.unwrap_or_else(|| before.to_vec()),
                revision: status.as_ref().map_or(0, |status| status.revision),
                storage: status.and_then(|status| wait::find_readable_storage(&status, impact)),
            },
            current,
        })
    }

    /// A node with a full disk or a broken system must still be able to get its repair.
    fn warn_if_refused<T>(&self, answer: Result<T, NodeError>) -> Result<Option<T>, NodeError> {
        match answer {
            Err(error @ NodeError::Refused { .. }) => {
                self.cx.events.warn(error.to_string());
                Ok(None)
            }
            answer => answer.map(Some),
        }
    }

    /// Moves the node's work and etcd's leadership to other nodes.
    fn hand_over(
        &self,
        node: &RemoteNode<'_>,
        impact: ChangeImpact,
        problems: &[NodeProblem],
    ) -> Result<(), AnyError> {
        let (cx, name) = (self.cx, node.name);
        // The upload and the hook take time, in which other nodes may have failed.
        let check_again = || {
            let held = self.lock.as_ref().map_or(Ok(()), MaintenanceLock::check);
            held.map_err(|error| lock_error(&error))?;
            spare::check_etcd(cx, name, impact)?;
            spare::check_peers(cx, name, impact, problems)
        };
        check_again()?;
        if impact.stops_services && cx.options.skip_before_restart {
            self.warn_if_refused(node.schedule_after_restart())?;
        } else if impact.stops_services {
            let what = format!("running before_restart on {name}");
            with_progress(&what, cx.events, || node.before_restart())?;
            check_again()?;
        }
        let members = &cx.addresses.members;
        if impact.stops_etcd
            && members.len() > 1
            && let Some((member, status)) = cx.member_address(name).zip(cx.member_status(name))
        {
            move_leader(cx.client, members, name, status.id(), &member.endpoint)?;
        }
        Ok(())
    }

    /// Sets the message that an interruption prints.
    fn note_changing(&self, node: &str, impact: ChangeImpact) {
        let minutes = self.cx.options.patience.as_secs().div_ceil(60);
        self.unfinished.set_current_state(if impact.is_trial {
            format!(
                "{node} is running its new generation on trial, and rolls back in {minutes} min \
                 unless this command is run again; {}",
                wait::describe_rollback(node)
            )
        } else if impact.reboots {
            format!("{node} is rebooting")
        } else {
            format!("{node} may have only some of its new files")
        });
    }

    /// Waits for the change. After a rollback, also waits for the old generation, whose services
    /// `after_restart` may need.
    fn wait_for_change(
        &self,
        node: &RemoteNode<'_>,
        generation: u32,
        impact: ChangeImpact,
        record: &NodeRecord,
    ) -> WaitOutcome {
        let baseline = &record.baseline;
        let mut verdict = wait::until_healthy(self.cx, node, generation, impact, baseline);
        if let WaitOutcome::RolledBack(old, ref mut problems) = verdict {
            if problems.is_empty() && impact.is_resumed {
                // The trial was about to expire when this run took over.
                problems.clone_from(&record.current);
                problems.retain(|problem| !baseline.tolerates(problem, impact));
            }
            if problems.is_empty() {
                problems.extend(wait::explain_early_rollback(node));
            }
            self.unfinished
                .set_current_state(format!("{} rolled back", node.name));
            wait::until_healthy(self.cx, node, old, ChangeImpact::default(), baseline);
        }
        verdict
    }

    /// Restores what a reboot has lost: the node's lock, and the record if the previous system's
    /// agent could not keep it.
    fn restore_lock_and_record(
        &self,
        change: &impl NodeChange,
        generation: u32,
        record: &NodeRecord,
    ) -> Result<(), NodeError> {
        let (node, impact) = (change.node(), change.impact());
        let state = node.renew_lock()?;
        // Another command may have taken over while the node was not locked.
        if state.running != generation
            || state.next_to_boot() > generation.max(change.planned_state().next_to_boot())
        {
            return Err(NodeError::Changed(node.name.to_owned()));
        }
        if record.is_missing && (impact.stops_services || impact.is_resumed) {
            node.schedule_after_restart()?;
        }
        Ok(())
    }

    fn finish_node(&self, node: &RemoteNode<'_>) -> Result<(), NodeError> {
        let what = format!("running after_restart on {}", node.name);
        with_progress(&what, self.cx.events, || node.finish_rollout())
    }

    fn finish_on_error<T>(
        &self,
        node: &RemoteNode<'_>,
        steps: impl FnOnce() -> Result<T, AnyError>,
    ) -> Result<T, AnyError> {
        steps().inspect_err(|_| {
            // A node that is unreachable or still on trial finishes on its own.
            let is_ready = node.generations().is_ok_and(|state| !state.on_trial);
            if is_ready && let Err(error) = self.finish_node(node) {
                self.cx.events.warn(error.to_string());
            }
        })
    }
}

/// The state of a node when its turn begins.
struct NodeRecord {
    baseline: Baseline,
    /// They differ from those of the baseline if the rollout is resumed.
    current: Vec<NodeProblem>,
    /// Whether the node does not know that it is in a rollout.
    is_missing: bool,
}

/// There is no lock without a quorum, when no other process can take it either, and none with
/// etcd's own authentication, when nodes do not update themselves.
fn acquire_lock(
    cx: RolloutContext<'_>,
    survey: &Survey,
    command: &str,
) -> Result<Option<MaintenanceLock>, AnyError> {
    if survey.failure_tolerance().is_none() {
        return Ok(None);
    }
    match MaintenanceLock::acquire(cx.client, &cx.addresses.members, command, cx.events) {
        Err(MaintenanceLockError::Api(error)) if error.is_denial() => Ok(None),
        Ok(taken) => Ok(Some(taken)),
        Err(error) => Err(lock_error(&error)),
    }
}

fn lock_error(error: &MaintenanceLockError) -> AnyError {
    let error = Failure::Cluster.error(with_causes(error));
    error.hint("wait until it has finished, then run the same command again")
}
