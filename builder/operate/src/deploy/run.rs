//! Runs a deploy, from the request to the report.

use super::boot_chain::SignerChange;
use super::gateway::warn_of_first_users;
use super::plan::DeployPlanner;
use super::rollout::{RolloutRecorder, refuse_new_pi_kernel, roll};
use super::source::DeploySource;
use super::{DeployGoal, DeployOptions, NodePlan, check_versions, space};
use crate::cluster_access::ClusterAccess;
use crate::defrag;
use crate::node::{FIRST_BOOT_TIMEOUT, NodeError, ask_each};
use crate::rollout::ChangedNode;
use crate::stage::{DeployReport, NodeReport, Report, Stage};
use crate::survey::Survey;
use imgbuild_base::{AnyError, Epoch, Failure, date};
use imgbuild_cluster::config::JoinMode;
use imgbuild_cluster::{CERTIFICATES_UNTIL, admin};
use imgbuild_engine::build::{self, ADMIN};
use imgbuild_engine::project::request::Request;
use std::time::Duration;

/// How long a renewal waits for an unresponsive node before going on without it.
const RENEW_SSH_TIMEOUT: Duration = Duration::from_secs(30);

/// Deploys to the request's nodes.
pub fn run(request: &Request, options: DeployOptions, report: Report<'_>) -> Result<(), AnyError> {
    run_with_record(request, options, &|| Ok(()), report)
}

/// Like [`run`], but calls `record` before the first node changes.
pub(crate) fn run_with_record(
    request: &Request,
    options: DeployOptions,
    record: RolloutRecorder<'_>,
    report: Report<'_>,
) -> Result<(), AnyError> {
    let mut outcome = change_nodes(request, &options, record, report)?;
    // Every new lock reissues the certificates.
    if options.goal == DeployGoal::Built && !options.dry_run && request.out.join(ADMIN).is_dir() {
        outcome.renew_admin(request)?;
    }
    outcome.finish(request, report)
}

/// The result of a deploy, before it is reported.
pub(crate) struct DeployOutcome {
    result: DeployReport,
    /// Nodes that could not be reached.
    away: Vec<String>,
}

impl DeployOutcome {
    /// Rewrites the admin bundle to match the deployed nodes.
    pub(crate) fn renew_admin(&mut self, request: &Request) -> Result<(), AnyError> {
        let secret = request
            .secret()
            .read(request.secret_record(), &request.events)?;
        let new = build::renew_admin(request, &secret)?;
        let mut copies = admin::copies(&request.project.recipe);
        for copies in &mut copies {
            copies.files.retain(|file| new.contains(file));
        }
        copies.retain(|copies| !copies.files.is_empty());
        self.result.copies = copies;
        Ok(())
    }

    /// Reports the result. Fails if any node was unreachable.
    pub(crate) fn finish(self, request: &Request, report: Report<'_>) -> Result<(), AnyError> {
        report(Stage::Deployed(request, &self.result));
        if self.away.is_empty() {
            Ok(())
        } else {
            Err(unreachable(&self.away))
        }
    }

    /// Whether all nodes were reachable.
    pub(crate) const fn is_complete(&self) -> bool {
        self.away.is_empty()
    }
}

fn unreachable(nodes: &[String]) -> AnyError {
    let have = if nodes.len() == 1 { "has" } else { "have" };
    let error = Failure::Cluster.error(format!(
        "{} cannot be reached and still {have} the old certificates",
        nodes.join(", ")
    ));
    error.hint("the other nodes are done: run the same command again once all nodes are reachable")
}

/// Warns if the nodes' certificates would expire earlier than they do now, as with a lock from before
/// the last renewal.
fn warn_of_older_certificates(request: &Request, plans: &[NodePlan<'_>], survey: &Survey) {
    let shortened = plans.iter().find_map(|plan| {
        let DeploySource::Built(system) = &plan.source else {
            return None;
        };
        let text = std::str::from_utf8(system.own.file(CERTIFICATES_UNTIL)?).ok()?;
        let new = Epoch::from_u32(text.trim().parse().ok()?);
        // The server certificate need not be the first to expire, so it only stands in for older agents.
        let served = || {
            let answer = survey.named(plan.name())?.answer.as_ref().ok()?;
            let until = answer.connection.certificate_until?;
            let has_services = request
                .project
                .recipe
                .pki
                .pairs_of(&system.node)
                .next()
                .is_some();
            (!has_services).then_some(until)
        };
        let old = plan.state.certificates_until.or_else(served)?;
        (date(new) < date(old)).then_some((plan.name(), old, new))
    });
    if let Some((node, old, new)) = shortened {
        request.events.warn(format!(
            "the certificates of {node} are valid until {}, but this deploy installs ones that expire on \
             {}: if they were renewed in a different checkout, use its lock",
            date(old),
            date(new)
        ));
    }
}

/// Plans the deploy and, unless it is a dry run, applies it. `record` is called before the first
/// node changes.
pub(crate) fn change_nodes(
    request: &Request,
    options: &DeployOptions,
    record: RolloutRecorder<'_>,
    report: Report<'_>,
) -> Result<DeployOutcome, AnyError> {
    let access = ClusterAccess::find(request)?;
    let ClusterAccess {
        secret,
        keys,
        client,
        addresses,
    } = &access;
    let events = &request.events;
    let survey = Survey::take(client, &addresses.members);
    if options.goal == DeployGoal::Built {
        check_versions(&request.nodes(), &survey)?;
    }
    let systems = match options.goal {
        DeployGoal::Before => Vec::new(),
        DeployGoal::Built | DeployGoal::Certificates => {
            build::systems(request, secret, &JoinMode::Founds)?
        }
    };
    let nodes = request.nodes();
    let planner = DeployPlanner {
        recipe: &request.project.recipe,
        addresses,
        keys,
        resources: &request.resources,
        survey: &survey,
        looks_only: options.dry_run,
        always_reboots: options.always_reboot,
        patience: match options.goal {
            DeployGoal::Certificates => RENEW_SSH_TIMEOUT,
            DeployGoal::Built | DeployGoal::Before => FIRST_BOOT_TIMEOUT,
        },
        signer_change: match request.lock.keys().boot {
            Some(key) if key.unfinished => SignerChange::Allow,
            _ => SignerChange::Refuse,
        },
        events,
    };
    let mut away = Vec::new();
    let planned: Vec<NodePlan<'_>> = match options.goal {
        DeployGoal::Before => ask_each(&nodes, |node| planner.plan_rollback(node.name.as_str()))
            .into_iter()
            .collect::<Result<_, _>>()?,
        DeployGoal::Built => ask_each(&systems, |system| planner.plan(system))
            .into_iter()
            .collect::<Result<_, _>>()?,
        DeployGoal::Certificates => {
            let mut planned = Vec::new();
            for plan in ask_each(&systems, |system| planner.plan_certificates(system)) {
                match plan {
                    Ok(plan) => planned.push(plan),
                    Err(error) => match error.downcast_ref() {
                        Some(NodeError::Unreachable { node, .. }) => away.push(node.clone()),
                        _ => return Err(error),
                    },
                }
            }
            if planned.is_empty() {
                return Err(unreachable(&away));
            }
            planned
        }
    };
    warn_of_first_users(&request.project.recipe, &planned, events)?;
    if options.goal == DeployGoal::Built {
        warn_of_older_certificates(request, &planned, &survey);
    }
    let older: Vec<&str> = planned
        .iter()
        .filter(|planned| planned.is_renewal())
        .map(NodePlan::name)
        .collect();
    if !older.is_empty() {
        events.note(format!(
            "{}: only the certificates are renewed. `imgbuild deploy` applies the other changes since the \
             last deploy",
            older.join(", ")
        ));
    }
    let mut nodes: Vec<NodeReport> = planned.iter().map(NodePlan::report).collect();
    report(Stage::Planned(&nodes));
    let uploads = planned.iter().filter_map(|plan| plan.upload.as_ref());
    space::check(uploads.map(|upload| &upload.placement))?;
    if !options.dry_run {
        if !options.may_change_kernel {
            refuse_new_pi_kernel(&planned)?;
        }
        let done = roll(planned, access.rollout(request, &options.rollout), record)?;
        for ChangedNode {
            node,
            generation,
            took,
        } in &done
        {
            if let Some(known) = nodes.iter_mut().find(|known| known.node == *node) {
                known.generation = *generation;
                known.took = Some(*took);
            }
        }
        report(Stage::Updated(done.len()));
        if !survey.alarms.is_empty() {
            // A larger quota may have resolved NOSPACE alarms.
            for alarm in defrag::disarm(client, &addresses.members)? {
                events.note(format!(
                    "cleared the alarm {} of {}",
                    alarm.kind.as_str(),
                    survey.name_of(alarm.member)
                ));
            }
        }
    }
    Ok(DeployOutcome {
        result: DeployReport {
            dry_run: options.dry_run,
            nodes,
            copies: Vec::new(),
        },
        away,
    })
}
