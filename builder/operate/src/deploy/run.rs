//! Runs a deploy, from the request to the report.

use super::ca_restart::RefusedPeers;
use super::comparison::AbandonedTrial;
use super::plan::DeployPlanner;
use super::rollout::{DeployRollout, RolloutRecorder};
use super::{
    DeployGoal, DeployOptions, DeployScope, NodePlan, check_versions, doubts, etcd_location,
    first_users, obstacle, space,
};
use crate::cluster_access::ClusterAccess;
use crate::node::{FIRST_BOOT_TIMEOUT, NodeError, query_each};
use crate::rollout::{RolloutContext, RolloutOutcome, RolloutProgress};
use crate::stage::{DeployReport, NodeReport, OperationStage, StageCallback};
use crate::survey::Survey;
use crate::{admin_copies, defrag, moved_nodes, takeover};
use imgbuild_base::{AnyError, Digest, Events, Failure};
use imgbuild_cluster::admin;
use imgbuild_cluster::config::JoinMode;
use imgbuild_engine::build::{self, ADMIN};
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::project::epoch::system_time;
use imgbuild_engine::project::hazards;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::Node;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a renewal waits for an unresponsive node before going on without it.
const RENEW_SSH_TIMEOUT: Duration = Duration::from_secs(30);

/// Called after warnings about the plan, before any node changes. An error ends the deploy.
pub type ConsentFn<'a> = &'a dyn Fn(Question) -> Result<(), AnyError>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// About a surprise that loses nothing.
    Continue,
    /// Whether etcd's users, roles and permissions that were made by hand may be removed.
    RemoveUsers,
}

#[derive(Clone, Copy)]
pub struct DeployCallbacks<'a> {
    /// Writes the lock. It is called after all checks, and before the first node changes.
    pub record: RolloutRecorder<'a>,
    pub consent: ConsentFn<'a>,
    pub report: StageCallback<'a>,
}

impl<'a> DeployCallbacks<'a> {
    /// For commands that write the lock which they deploy, and ask nothing.
    pub fn with_recorder(record: RolloutRecorder<'a>, report: StageCallback<'a>) -> Self {
        Self {
            record,
            consent: &|question| match question {
                Question::Continue => Ok(()),
                Question::RemoveUsers => {
                    let error =
                        Failure::Cluster.error("the recipe's etcd users have not been deployed");
                    Err(error.hint("run `imgbuild deploy NAME` first"))
                }
            },
            report,
        }
    }
}

/// Deploys to the request's nodes.
pub fn run(
    request: &BuildRequest,
    options: DeployOptions,
    callbacks: DeployCallbacks<'_>,
) -> Result<(), AnyError> {
    let mut outcome = change_nodes(request, &options, callbacks)?;
    // Every new lock reissues the certificates.
    if options.goal == DeployGoal::Built && !options.dry_run && request.out.join(ADMIN).is_dir() {
        let secret = read_secret(request)?;
        let reissued =
            if admin_copies::last_long(&request.project.recipe, &request.lock, system_time()) {
                build::find_reissued_files(request, &secret)?
            } else {
                Vec::new()
            };
        let mut new = build::renew_admin(request, &secret)?;
        new.retain(|file| !reissued.contains(file));
        outcome.note_copies(request, &new);
    }
    outcome.finish(request, callbacks.report)
}

fn read_secret(request: &BuildRequest) -> Result<ClusterSecret, AnyError> {
    let record = request.secret_record();
    Ok(request.secret().read(record, &request.events)?)
}

/// The result of a deploy, before it is reported.
pub(crate) struct DeployOutcome {
    result: DeployReport,
    /// Nodes that could not be reached.
    away: Vec<String>,
}

impl DeployOutcome {
    /// Rewrites the admin bundle to match the deployed nodes.
    pub(crate) fn renew_admin(&mut self, request: &BuildRequest) -> Result<(), AnyError> {
        let new = build::renew_admin(request, &read_secret(request)?)?;
        self.note_copies(request, &new);
        Ok(())
    }

    /// Adds the machines that need any of the `new` files to the report.
    fn note_copies(&mut self, request: &BuildRequest, new: &[String]) {
        let mut copies = admin::list_copies(&request.project.recipe);
        for copies in &mut copies {
            copies.files.retain(|file| new.contains(file));
        }
        copies.retain(|copies| !copies.files.is_empty());
        self.result.copies = copies;
    }

    /// Reports the result. Fails if any node was unreachable.
    pub(crate) fn finish(
        self,
        request: &BuildRequest,
        report: StageCallback<'_>,
    ) -> Result<(), AnyError> {
        report(OperationStage::Deployed(request, &self.result));
        if self.away.is_empty() {
            Ok(())
        } else {
            Err(unreachable_error(&self.away))
        }
    }

    /// Whether all nodes were reachable.
    pub(crate) const fn is_complete(&self) -> bool {
        self.away.is_empty()
    }
}

fn unreachable_error(nodes: &[String]) -> AnyError {
    let have = if nodes.len() == 1 { "has" } else { "have" };
    let error = Failure::Cluster.error(format!(
        "{} cannot be reached and still {have} the old certificates",
        nodes.join(", ")
    ));
    error.hint("the other nodes are done: run the same command again once all nodes are reachable")
}

/// Plans the deploy and, unless it is a dry run, applies it. A node that is still on trial from an
/// earlier recipe is rolled back first, as it would be at the end of its trial.
pub(crate) fn change_nodes(
    request: &BuildRequest,
    options: &DeployOptions,
    callbacks: DeployCallbacks<'_>,
) -> Result<DeployOutcome, AnyError> {
    let may_roll_back = options.goal == DeployGoal::Built && !options.dry_run;
    let mut rolled_back = BTreeSet::new();
    loop {
        let outcome = renew_and_apply(request, options, callbacks);
        let trial = outcome
            .as_ref()
            .err()
            .and_then(|cause| cause.downcast_ref::<AbandonedTrial>());
        let Some(trial) =
            trial.filter(|trial| may_roll_back && rolled_back.insert(trial.node.clone()))
        else {
            return outcome;
        };
        request
            .events
            .note(format!("{trial}: rolling it back first"));
        let rollback = DeployOptions {
            goal: DeployGoal::Before,
            refuses_hazards: false,
            ..options.clone()
        };
        let quietly = DeployCallbacks {
            record: &|| Ok(()),
            report: &|_| {},
            ..callbacks
        };
        plan_and_apply(request, &rollback, Attempt::Only(&trial.node), quietly)?;
    }
}

/// If the members refuse each other, gives them the lock's certificates first. The rest of the deploy then has
/// a real trial.
fn renew_and_apply(
    request: &BuildRequest,
    options: &DeployOptions,
    callbacks: DeployCallbacks<'_>,
) -> Result<DeployOutcome, AnyError> {
    match plan_and_apply(request, options, Attempt::First, callbacks) {
        Err(error) if error.downcast_ref::<RefusedPeers>().is_some() => {
            (request.events).note(format!("{error}: renewing those first"));
        }
        outcome => return outcome,
    }
    let renewal = DeployOptions {
        goal: DeployGoal::Certificates,
        ..options.clone()
    };
    // If that does not repair the cluster, the rest of the deploy may.
    let failure = plan_and_apply(request, &renewal, Attempt::Later, callbacks).err();
    failure
        .iter()
        .for_each(|error| request.events.warn(error.to_string()));
    let outcome = plan_and_apply(request, options, Attempt::Later, callbacks)?;
    let has_changed = outcome.result.nodes.iter().any(|node| node.took.is_some());
    failure.filter(|_| !has_changed).map_or(Ok(outcome), Err)
}

/// A pass over the request's nodes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Attempt<'a> {
    /// It ends with [`RefusedPeers`] if a renewal has to come first.
    First,
    Later,
    /// For a single node.
    Only(&'a str),
}

fn plan_and_apply(
    request: &BuildRequest,
    options: &DeployOptions,
    attempt: Attempt<'_>,
    callbacks: DeployCallbacks<'_>,
) -> Result<DeployOutcome, AnyError> {
    let access = ClusterAccess::find_unchecked(request)?.with_listed_members(request);
    let keys = access.check_keys(request)?;
    let (events, report) = (&request.events, callbacks.report);
    let mut chosen = match options.scope {
        DeployScope::All => request.nodes(),
        DeployScope::WithoutIgnored => options.rollout.choose_nodes(request)?,
    };
    if let Attempt::Only(name) = attempt {
        chosen.retain(|node| node.name.as_str() == name);
    }
    let survey = Survey::take(&access.client, &access.addresses.members);
    takeover::require_moved(&survey, &chosen)?;
    takeover::require_setting(&request.project.recipe, &survey)?;
    // A deploy to a cluster that is down is a repair.
    let is_down =
        survey.failure_tolerance().is_none() && request.project.recipe.members().next().is_some();
    if options.refuses_hazards && !is_down {
        hazards::refuse(request)?;
    }
    if options.goal == DeployGoal::Built {
        check_versions(&chosen, &request.lock, &survey)?;
        moved_nodes::check_moved(request, &access, &survey, &chosen)?;
    }
    let mut systems = match options.goal {
        DeployGoal::Before => Vec::new(),
        DeployGoal::Built => build::node_systems(request, &access.secret, &JoinMode::Founds)?,
        DeployGoal::Certificates => build::renewed_systems(request, &access.secret)?,
    };
    let id = identify_deploy(&systems);
    systems.retain(|system| chosen.iter().any(|node| node.name == system.node));
    let planner = create_planner(request, &access, &survey, options);
    let plan = || plan_nodes(&planner, options.goal, &chosen, &systems);
    let (mut planned, away) = plan()?;
    let names: Vec<&str> = planned.iter().map(NodePlan::name).collect();
    if keys.require_answers(&names).is_err() {
        // A node has come up during the build.
        access.check_keys(request)?.require_answers(&names)?;
    }
    let removes_users = options.goal == DeployGoal::Built
        && first_users::warn(request, &access.client, &survey, &planned)?;
    note_renewals(&planned, events);
    let (mut nodes, doubts) = describe_plans(request, options.goal, &planned);
    report(OperationStage::Planned(&nodes));
    doubts.iter().for_each(|doubt| events.warn(doubt));
    obstacle::check(&planned, options, events)?;
    let cx = access.rollout_context(request, &options.rollout);
    check_data_in_ram(cx, &planned, options)?;
    let uploads = planned.iter().filter_map(|plan| plan.upload.as_ref());
    space::check(uploads.map(|upload| &upload.placement))?;
    if !options.dry_run {
        if !doubts.is_empty() {
            (callbacks.consent)(Question::Continue)?;
        }
        if removes_users {
            (callbacks.consent)(Question::RemoveUsers)?;
        }
        if attempt == Attempt::First
            && planned
                .iter()
                .any(|plan| plan.refuses_peers && !plan.is_rescue)
        {
            return Err(RefusedPeers.into());
        }
        let deploy = DeployRollout {
            cx,
            id: &id,
            lock_time: request.times.now,
            record: Cell::new(Some(callbacks.record)),
        };
        let mut progress = RolloutProgress::default();
        while deploy.apply_plans(&planned, &mut progress)? == RolloutOutcome::Postponed {
            (planned, _) = plan()?;
        }
        // Not earlier: a node that fails its trial must not return to the users of its disk.
        for plan in &planned {
            if plan.installs_build() && plan.state.has_stored_users {
                plan.node.forget_users()?;
            }
        }
        for done in &progress.done {
            if let Some(known) = nodes.iter_mut().find(|known| known.node == done.node) {
                known.generation = done.generation;
                known.took = Some(done.took);
            }
        }
        report(OperationStage::Updated(progress.done.len()));
        clear_alarms(&access, &survey, events)?;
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

/// Fails if a reboot would lose data. A dry run only warns.
pub(super) fn check_data_in_ram(
    cx: RolloutContext<'_>,
    plans: &[NodePlan<'_>],
    options: &DeployOptions,
) -> Result<(), AnyError> {
    let reboots: Vec<_> = plans.iter().filter_map(NodePlan::reboot).collect();
    if options.dry_run {
        cx.data_guard().warn_about_all(&reboots);
        return Ok(());
    }
    cx.data_guard().check_all(&reboots)
}

/// Returns an ID that a resumed run has too.
pub(super) fn identify_deploy(systems: &[NodeSystem]) -> String {
    let layers = systems.iter().flat_map(|system| &system.layers);
    let digests: String = layers.map(|it| it.body.digest().to_string()).collect();
    format!("{:.12}", Digest::of(digests.as_bytes()).to_string())
}

pub(super) fn create_planner<'a>(
    request: &'a BuildRequest,
    access: &'a ClusterAccess,
    survey: &'a Survey,
    options: &DeployOptions,
) -> DeployPlanner<'a> {
    DeployPlanner {
        request,
        recipe: &request.project.recipe,
        addresses: &access.addresses,
        keys: &access.keys,
        secret: &access.secret,
        cas: &access.cas,
        survey,
        looks_only: options.dry_run,
        always_reboots: options.always_reboot,
        patience: match options.goal {
            DeployGoal::Certificates => RENEW_SSH_TIMEOUT,
            DeployGoal::Built | DeployGoal::Before => FIRST_BOOT_TIMEOUT,
        },
        events: &request.events,
    }
}

/// Returns the plans, and the nodes that a renewal cannot reach.
fn plan_nodes<'a>(
    planner: &DeployPlanner<'a>,
    goal: DeployGoal,
    nodes: &'a [&'a Node],
    systems: &'a [NodeSystem],
) -> Result<(Vec<NodePlan<'a>>, Vec<String>), AnyError> {
    let results = match goal {
        DeployGoal::Before => query_each(nodes, |node| planner.plan_rollback(node.name.as_str())),
        DeployGoal::Built => query_each(systems, |system| planner.plan(system)),
        DeployGoal::Certificates => query_each(systems, |system| planner.plan_certificates(system)),
    };
    let (mut planned, mut away) = (Vec::new(), Vec::new());
    for result in results {
        match result {
            Ok(plan) => planned.push(plan),
            Err(error) => match error.downcast_ref() {
                Some(NodeError::Unreachable { node, .. }) if goal == DeployGoal::Certificates => {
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

/// Returns each node's report, and the reasons to ask before going on.
pub(super) fn describe_plans(
    request: &BuildRequest,
    goal: DeployGoal,
    planned: &[NodePlan<'_>],
) -> (Vec<NodeReport>, Vec<String>) {
    let nodes: Vec<NodeReport> = planned.iter().map(NodePlan::report).collect();
    let doubts = match goal {
        DeployGoal::Certificates => Vec::new(),
        DeployGoal::Before => doubts::check_rollback(planned),
        DeployGoal::Built => {
            let removed_disks = planned.iter().filter_map(|plan| {
                let mut nodes = request.project.recipe.nodes.iter();
                let node = nodes.find(|node| node.name.as_str() == plan.name())?;
                etcd_location::describe_removed_disk(node, &plan.state)
            });
            removed_disks.collect()
        }
    };
    (nodes, doubts)
}

/// A larger quota may have resolved NOSPACE alarms.
fn clear_alarms(access: &ClusterAccess, survey: &Survey, events: &Events) -> Result<(), AnyError> {
    if survey.alarms.is_empty() {
        return Ok(());
    }
    for alarm in defrag::clear_resolved_alarms(&access.client, &access.addresses.members)? {
        events.note(format!(
            "cleared the alarm {} of {}",
            alarm.kind.as_str(),
            survey.name_of(alarm.member)
        ));
    }
    Ok(())
}
