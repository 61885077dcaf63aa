//! The steps that all kinds of deploy share, from the plans of the nodes to the result.

use super::ca_restart::RefusedPeers;
use super::callbacks::{DeployCallbacks, Question};
use super::outcome::DeployOutcome;
use super::plan::DeployPlanner;
use super::rollout::DeployRollout;
use super::{DeployOptions, NodePlan, ObstacleKind, etcd_location, first_users, space};
use crate::cluster_access::{ClusterAccess, KeySurvey};
use crate::defrag;
use crate::node::FIRST_BOOT_TIMEOUT;
use crate::rollout::{RolloutContext, RolloutOutcome, RolloutProgress};
use crate::stage::{DeployReport, NodeReport, OperationStage};
use crate::survey::Survey;
use imgbuild_base::{AnyError, Digest, Events};
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::resolved::Node;
use std::cell::Cell;

/// One pass over the nodes of a request.
pub(super) struct Pass<'a> {
    pub(super) request: &'a BuildRequest,
    pub(super) access: &'a ClusterAccess,
    pub(super) survey: &'a Survey,
    /// The nodes' answers about their keys, from before the build.
    pub(super) keys: Option<&'a KeySurvey>,
    pub(super) options: &'a DeployOptions,
    pub(super) callbacks: DeployCallbacks<'a>,
    /// Whether the pass ends with [`RefusedPeers`] if a renewal has to come first.
    pub(super) may_renew_first: bool,
}

/// Plans that have passed all checks.
pub(super) struct Review {
    pub(super) nodes: Vec<NodeReport>,
    questions: Vec<Question>,
}

impl<'a> Pass<'a> {
    /// Returns an ID that a resumed run has too.
    pub(super) fn identify(systems: &[NodeSystem]) -> String {
        let layers = systems.iter().flat_map(|system| &system.layers);
        let digests: String = layers
            .map(|layer| layer.body.digest().to_string())
            .collect();
        format!("{:.12}", Digest::of(digests.as_bytes()).to_string())
    }

    /// Returns the ID of all `systems`, and those of `nodes`.
    pub(super) fn select_systems(
        mut systems: Vec<NodeSystem>,
        nodes: &[&Node],
    ) -> (String, Vec<NodeSystem>) {
        let id = Self::identify(&systems);
        systems.retain(|system| nodes.iter().any(|node| node.name == system.node));
        (id, systems)
    }

    pub(super) fn create_planner(&self) -> DeployPlanner<'a> {
        create_planner(self.request, self.access, self.survey, self.options)
    }

    fn context(&self) -> RolloutContext<'a> {
        (self.access).rollout_context(self.request, &self.options.rollout)
    }

    /// Fails unless each node has been compared with the lock's keys.
    pub(super) fn check_keys(&self, plans: &[NodePlan<'_>]) -> Result<(), AnyError> {
        let names = Vec::from_iter(plans.iter().map(NodePlan::name));
        if self.keys.is_some_and(|keys| keys.have_answered(&names)) {
            return Ok(());
        }
        // A node has come up during the build.
        let keys = self.access.check_keys(self.request)?;
        Ok(keys.require_answers(&names)?)
    }

    /// Like [`Self::review`], with the doubts that only a new system can raise.
    pub(super) fn review_build(&self, plans: &[NodePlan<'_>]) -> Result<Review, AnyError> {
        let removes_users =
            first_users::warn(self.request, &self.access.client, self.survey, plans)?;
        let removed_disks = plans.iter().filter_map(|plan| {
            let mut nodes = self.request.project.recipe.nodes.iter();
            let node = nodes.find(|node| node.name.as_str() == plan.name())?;
            etcd_location::describe_removed_disk(node, &plan.state)
        });
        let mut review = self.review(plans, removed_disks.collect())?;
        review
            .questions
            .extend(removes_users.then_some(Question::RemoveUsers));
        Ok(review)
    }

    /// Reports the plans and the reasons to ask, and fails if something stands in their way.
    pub(super) fn review(
        &self,
        plans: &[NodePlan<'_>],
        doubts: Vec<String>,
    ) -> Result<Review, AnyError> {
        let (options, events) = (self.options, &self.request.events);
        let nodes = Vec::from_iter(plans.iter().map(NodePlan::report));
        (self.callbacks.report)(OperationStage::Planned(&nodes));
        doubts.iter().for_each(|doubt| events.warn(doubt));
        check_obstacles(plans, options, events)?;
        let reboots = Vec::from_iter(plans.iter().filter_map(NodePlan::reboot));
        if options.dry_run {
            self.context().data_guard().warn_about_all(&reboots);
        } else {
            self.context().data_guard().check_all(&reboots)?;
        }
        let uploads = plans.iter().filter_map(|plan| plan.upload.as_ref());
        space::check(uploads.map(|upload| &upload.placement))?;
        let questions = Vec::from_iter((!doubts.is_empty()).then_some(Question::Continue));
        Ok(Review { nodes, questions })
    }

    pub(super) fn ask(&self, review: &Review) -> Result<(), AnyError> {
        let mut questions = review.questions.iter().copied();
        questions.try_for_each(self.callbacks.consent)
    }

    pub(super) fn prepare_rollout<'r>(&self, id: &'r str) -> DeployRollout<'r>
    where
        'a: 'r,
    {
        DeployRollout {
            cx: self.context(),
            id,
            lock_time: self.request.times.now,
            record: Cell::new(Some(self.callbacks.record)),
        }
    }

    /// Changes the nodes, unless this is a dry run. If one of them is postponed, it `replans`.
    pub(super) fn apply<'p>(
        &self,
        id: &str,
        mut plans: Vec<NodePlan<'p>>,
        mut review: Review,
        replan: &dyn Fn() -> Result<Vec<NodePlan<'p>>, AnyError>,
    ) -> Result<DeployOutcome, AnyError> {
        if !self.options.dry_run {
            self.ask(&review)?;
            let needs_renewal = |plan: &NodePlan<'_>| plan.refuses_peers && !plan.is_rescue;
            if self.may_renew_first && plans.iter().any(needs_renewal) {
                return Err(RefusedPeers.into());
            }
            let (rollout, mut progress) = (self.prepare_rollout(id), RolloutProgress::default());
            while rollout.apply_plans(&plans, &mut progress)? == RolloutOutcome::Postponed {
                plans = replan()?;
            }
            forget_stored_users(&plans)?;
            add_progress(&mut review.nodes, &progress);
            (self.callbacks.report)(OperationStage::Updated(progress.done.len()));
            self.clear_alarms()?;
        }
        let result = DeployReport {
            dry_run: self.options.dry_run,
            nodes: review.nodes,
            copies: Vec::new(),
        };
        Ok(DeployOutcome {
            result,
            away: Vec::new(),
        })
    }

    /// A larger quota may have resolved NOSPACE alarms.
    fn clear_alarms(&self) -> Result<(), AnyError> {
        let (access, survey) = (self.access, self.survey);
        if survey.alarms.is_empty() {
            return Ok(());
        }
        for alarm in defrag::clear_resolved_alarms(&access.client, &access.addresses.members)? {
            self.request.events.note(format!(
                "cleared the alarm {} of {}",
                alarm.kind.as_str(),
                survey.name_of(alarm.member)
            ));
        }
        Ok(())
    }
}

/// Only after the rollout: a node that fails its trial must not return to the users of its disk.
fn forget_stored_users(plans: &[NodePlan<'_>]) -> Result<(), AnyError> {
    for plan in plans {
        if plan.installs_build() && plan.state.has_stored_users {
            plan.node.forget_users()?;
        }
    }
    Ok(())
}

fn add_progress(nodes: &mut [NodeReport], progress: &RolloutProgress) {
    for done in &progress.done {
        if let Some(known) = nodes.iter_mut().find(|known| known.node == done.node) {
            known.generation = done.generation;
            known.took = Some(done.took);
        }
    }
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
        patience: FIRST_BOOT_TIMEOUT,
        events: &request.events,
    }
}

/// Fails for the first obstacle that the options do not allow. A dry run warns of one of each kind.
fn check_obstacles(
    plans: &[NodePlan<'_>],
    options: &DeployOptions,
    events: &Events,
) -> Result<(), AnyError> {
    let all = plans.iter().flat_map(|plan| &plan.obstacles);
    let mut left = Vec::from_iter(all.filter(|obstacle| !is_allowed(obstacle.kind, options)));
    left.sort_by_key(|obstacle| obstacle.kind);
    left.dedup_by_key(|obstacle| obstacle.kind);
    for obstacle in left {
        if !options.dry_run {
            return Err(obstacle.to_error());
        }
        events.warn(format!("{}: {}", obstacle.finding, obstacle.remedy));
    }
    Ok(())
}

const fn is_allowed(kind: ObstacleKind, options: &DeployOptions) -> bool {
    match kind {
        ObstacleKind::Impossible | ObstacleKind::NewAddress | ObstacleKind::NewSecretValue => false,
        ObstacleKind::RevokedAccess => options.may_restore_revoked,
        ObstacleKind::OlderLock => options.may_use_older_lock,
        ObstacleKind::NewPiKernel => options.may_change_kernel,
    }
}
