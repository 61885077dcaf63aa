//! Waits until a changed node is healthy.

use super::change::{ChangeImpact, RolloutContext};
use super::history::ProblemHistory;
use super::spare::UNHEALTHY_GRACE;
use crate::api::EndpointStatus;
use crate::node::problem_log::ProblemLog;
use crate::node::{LogQuery, LogSource, NodeError, NodeProblem, ProblemKind, RemoteNode};
use crate::progress::patience::{PollResult, wait_for};
use imgbuild_base::{AnyError, Failure};
use imgbuild_recipe::values::EtcdVersion;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum polling interval for a node that stays unhealthy. Each query costs a small board a
/// second.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Time between the two good answers that a node must give. A service that crashes soon after its
/// start passes only one.
pub const SETTLE_TIME: Duration = Duration::from_secs(15);
/// Extra time on top of the trial: for the boot up to the initramfs, where the trial starts, and
/// for ssh to return after a rollback.
const REBOOT_MARGIN: Duration = Duration::from_mins(5);

/// A node's state before a change.
pub(super) struct Baseline {
    pub(super) boot_id: String,
    pub(super) problems: Vec<NodeProblem>,
    /// Its member's revision, or 0.
    pub(super) revision: u64,
    /// The newest storage schema that the previous generation's etcd is known to read.
    pub(super) storage: Option<EtcdVersion>,
}

impl Baseline {
    /// A trial excuses only units that were already failing. A change that cannot be undone is
    /// judged by the problems that it adds.
    pub(super) fn tolerates(&self, problem: &NodeProblem, impact: ChangeImpact) -> bool {
        match problem.kind {
            ProblemKind::Unfinished => true,
            kind if impact.is_rescue && (!kind.is_unit() || problem.subject == "etcd.service") => {
                true
            }
            ProblemKind::Users if impact.changes_etcd_users => false,
            kind if impact.is_trial && !kind.is_unit() => false,
            _ => problem.is_among(&self.problems),
        }
    }
}

/// The end of a wait. The problems are those that were last seen.
pub(super) enum WaitOutcome {
    Healthy,
    /// The node is back on this generation.
    RolledBack(u32, Vec<NodeProblem>),
    /// The previous etcd could no longer read the data, so the generation must be kept.
    Irreversible(Vec<NodeProblem>),
    Unhealthy(Vec<NodeProblem>),
    /// Another command has changed the node.
    Replaced,
}

impl WaitOutcome {
    /// Returns the checks that caused a rollback, if the node failed all of them before too.
    pub(super) fn unrepaired_checks(&self, baseline: &Baseline) -> Vec<NodeProblem> {
        let Self::RolledBack(_, problems) = self else {
            return Vec::new();
        };
        // Other kinds of problems appear whenever a node goes down to roll back.
        let mut causes = problems.clone();
        causes.retain(|it| it.kind == ProblemKind::Check || it.kind.is_unit());
        let is_old = |it: &NodeProblem| !it.kind.is_unit() && it.is_among(&baseline.problems);
        if !causes.iter().all(is_old) {
            causes.clear();
        }
        causes
    }

    pub(super) fn into_result(self, node: &str, impact: ChangeImpact) -> Result<(), AnyError> {
        let (what, problems, boot) = match self {
            Self::Healthy => return Ok(()),
            Self::Replaced => return Err(NodeError::Changed(node.to_owned()).into()),
            Self::RolledBack(to, problems) => {
                let what = format!("rolled back to generation {to}");
                (what, problems, " --previous")
            }
            Self::Irreversible(problems) => {
                let what =
                    "is not healthy, and cannot roll back because etcd has upgraded its data";
                (what.to_owned(), problems, "")
            }
            Self::Unhealthy(problems) if impact.is_trial => {
                let what = "is not healthy with its new generation";
                (what.to_owned(), problems, "")
            }
            Self::Unhealthy(problems) => ("is not healthy".to_owned(), problems, ""),
        };
        let mut reasons: Vec<String> = problems.iter().map(NodeProblem::with_output).collect();
        if reasons.is_empty() {
            reasons.push("it did not respond in time".to_owned());
        }
        let error = Failure::Cluster.error(format!("{node} {what}: {}", reasons.join("\n")));
        Err(error.hint(format!(
            "the remaining nodes were not changed. For details, run `imgbuild logs NAME {node}{boot}`"
        )))
    }
}

/// Returns the node's own problems, and that of its member as a client sees it.
pub(super) fn current_problems(
    cx: RolloutContext<'_>,
    node: &RemoteNode<'_>,
) -> Result<Vec<NodeProblem>, NodeError> {
    let mut problems = node.problems()?;
    if let Some(member) = cx.member_address(node.name)
        && let Err(error) = cx.client.check_writing(&member.endpoint)
    {
        problems.push(NodeProblem::new(ProblemKind::Member, error.reason()));
    }
    Ok(problems)
}

/// Returns the ways to end a node's trial early.
pub(super) fn describe_rollback(node: &str) -> String {
    format!(
        "to roll back now, deploy the corrected recipe, or run `imgbuild deploy NAME --node {node} --rollback`"
    )
}

/// Waits until the node runs `generation` without any problem that `baseline` does not excuse.
pub(super) fn until_healthy(
    cx: RolloutContext<'_>,
    node: &RemoteNode<'_>,
    generation: u32,
    impact: ChangeImpact,
    baseline: &Baseline,
) -> WaitOutcome {
    let mut deadline = Instant::now() + cx.options.patience;
    if !impact.only_replaces_files() {
        deadline += REBOOT_MARGIN;
    }
    if impact.reboots {
        // A connection to the system that is going down would hang.
        std::thread::sleep(2 * POLL_INTERVAL);
    }
    let advice =
        (impact.is_trial).then(|| format!("after Ctrl-C: {}", describe_rollback(node.name)));
    let log = ProblemLog::new(node.name, cx.events, advice);
    let (mut history, mut pause) = (ProblemHistory::default(), Duration::ZERO);
    let (mut back_since, mut upgraded_since, mut was_healthy) = (None, None, false);
    while was_healthy || Instant::now() < deadline {
        std::thread::sleep(std::mem::replace(&mut pause, POLL_INTERVAL));
        let is_second_answer = std::mem::take(&mut was_healthy);
        let Ok(now) = node.boot_state() else {
            continue;
        };
        let has_rebooted = now.id != baseline.boot_id;
        if now.generation > generation {
            return WaitOutcome::Replaced;
        }
        if has_rebooted && now.generation != generation {
            return WaitOutcome::RolledBack(now.generation, history.into_rollback_causes());
        }
        if impact.reboots && !has_rebooted {
            continue;
        }
        let Ok(mut new) = current_problems(cx, node) else {
            continue;
        };
        new.retain(|problem| !baseline.tolerates(problem, impact));
        if new.is_empty() && impact.is_trial {
            new.extend(find_lost_data(cx, node.name, baseline));
        }
        log.update(&new);
        if new.is_empty() && now.generation == generation {
            if is_second_answer || !affects_services(cx, node.name, impact) {
                return WaitOutcome::Healthy;
            }
            // The second answer also proves that a later run can still log in.
            node.reconnect();
            was_healthy = true;
            pause = if impact.spares_units {
                Duration::ZERO
            } else {
                SETTLE_TIME
            };
            continue;
        }
        let has_failed_unit = new.iter().any(|it| it.kind == ProblemKind::FailedUnit);
        history.record(new);
        let waited = back_since.get_or_insert_with(Instant::now).elapsed();
        let is_overdue = !impact.is_trial && waited > cx.options.patience;
        if is_overdue || impact.only_replaces_files() && has_failed_unit {
            break;
        }
        pause = (waited / 5).clamp(POLL_INTERVAL, MAX_POLL_INTERVAL);
        if has_upgraded_storage(cx, node.name, baseline)
            && upgraded_since.get_or_insert_with(Instant::now).elapsed() > UNHEALTHY_GRACE
        {
            return WaitOutcome::Irreversible(history.into_latest());
        }
    }
    WaitOutcome::Unhealthy(history.into_latest())
}

/// A single member that has started on an empty directory passes all other checks.
fn find_lost_data(cx: RolloutContext<'_>, node: &str, baseline: &Baseline) -> Option<NodeProblem> {
    let (before, now) = (baseline.revision, cx.member_status(node)?.revision);
    let why = format!("it has lost its data: its revision was {before}, and is {now}");
    (now < before).then(|| NodeProblem::new(ProblemKind::Member, why))
}

/// Waits until a node that is not being changed is healthy twice. The units in `failing` are excused.
///
/// # Errors
/// The problems that it still has after the rollout's patience.
pub(crate) fn await_health(
    cx: RolloutContext<'_>,
    node: &RemoteNode<'_>,
    failing: &[NodeProblem],
) -> Result<(), Vec<NodeProblem>> {
    let log = ProblemLog::new(node.name, cx.events, None);
    let find_problems = || {
        let mut problems = current_problems(cx, node)
            .unwrap_or_else(|error| vec![NodeProblem::new(ProblemKind::Unchecked, error.reason())]);
        problems.retain(|it| {
            it.kind != ProblemKind::Unfinished && !(it.kind.is_unit() && it.is_among(failing))
        });
        log.update(&problems);
        problems
    };
    let what = format!("waiting until {} is healthy", node.name);
    wait_for(&what, cx.options.patience, cx.events, || {
        let mut problems = find_problems();
        if problems.is_empty() {
            std::thread::sleep(SETTLE_TIME);
            problems = find_problems();
        }
        if problems.is_empty() {
            PollResult::Done(())
        } else {
            PollResult::NotYet(problems)
        }
    })
}

/// Explains a rollback that happened before the node had reported a problem.
pub(super) fn explain_early_rollback(node: &RemoteNode<'_>) -> Option<NodeProblem> {
    let query = LogQuery {
        unit: None,
        source: LogSource::Previous,
        lines: Some(20),
    };
    let text = "it was not confirmed in time. The previous boot's journal ends with:";
    let mut problem = NodeProblem::new(ProblemKind::System, text);
    let read = node.logs(&query, &mut |entry| {
        problem.output.push(entry.to_string());
        ControlFlow::Continue(())
    });
    (read.is_ok() && !problem.output.is_empty()).then_some(problem)
}

/// Whether a service may fail some time after the change.
fn affects_services(cx: RolloutContext<'_>, name: &str, impact: ChangeImpact) -> bool {
    let mut nodes = cx.recipe.nodes.iter();
    let node = nodes.find(|node| node.name.as_str() == name);
    !impact.only_replaces_files()
        || node.is_none_or(|node| {
            let mut pairs = cx.recipe.pki.pairs_of(&node.name);
            pairs.any(|pair| !pair.reload.is_empty())
        })
}

/// Returns [`Baseline::storage`] for a member with this status before the change.
pub(super) fn find_readable_storage(
    status: &EndpointStatus,
    impact: ChangeImpact,
) -> Option<EtcdVersion> {
    if impact.is_resumed {
        // The new etcd runs already.
        return status.storage_schema_version();
    }
    // Not the current schema: a new member reports an older one until it has stored its own.
    status.version.parse().ok()
}

fn has_upgraded_storage(cx: RolloutContext<'_>, node: &str, baseline: &Baseline) -> bool {
    let now = cx.member_status(node);
    let now = now.filter(|now| now.storage_version.is_some());
    let now = now.and_then(|now| now.storage_schema_version());
    let versions = baseline.storage.zip(now);
    versions.is_some_and(|(before, now)| now.minor > before.minor)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unhealthy_node_that_cannot_roll_back_stops_the_rollout() {
        let problem = NodeProblem::new(ProblemKind::FailedUnit, "app.service");
        let verdict = WaitOutcome::Irreversible(vec![problem]);
        let error = verdict
            .into_result("a", ChangeImpact::reboot())
            .unwrap_err();
        assert_eq!(error.class().failure, Failure::Cluster);
        assert!(error.to_string().ends_with("app.service has failed"));
    }

    #[test]
    fn schema_of_a_new_member_does_not_prevent_a_rollback() {
        let mut status = EndpointStatus::default();
        "3.6.16".clone_into(&mut status.version);
        status.storage_version = Some("3.5.0".to_owned());
        let mut impact = ChangeImpact::reboot();
        assert_eq!(find_readable_storage(&status, impact).unwrap().minor, 6);
        impact.is_resumed = true;
        assert_eq!(find_readable_storage(&status, impact).unwrap().minor, 5);
    }

    #[test]
    fn change_of_users_waits_even_if_they_were_pending_before() {
        let problem = NodeProblem::new(ProblemKind::Users, "pending");
        let baseline = Baseline {
            boot_id: String::new(),
            problems: vec![problem.clone()],
            revision: 0,
            storage: None,
        };
        let mut impact = ChangeImpact::default();
        assert!(baseline.tolerates(&problem, impact));
        impact.changes_etcd_users = true;
        assert!(!baseline.tolerates(&problem, impact));
    }
}
