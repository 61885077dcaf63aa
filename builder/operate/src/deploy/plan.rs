//! Plans the deploy of a node, from whatever state it is in.
//!
//! An earlier deploy may have been interrupted at any point. A node is up to date only if both the
//! running and the next generation are correct, and no files of a partly applied generation remain.

use super::boot_chain::{self, BootChainUpdate, SignerChange};
use super::comparison::{self, find_changes};
use super::facts::{NewSystem, NodeFacts};
use super::forecast::forecast;
use super::packages::{ComparedLayer, PackageComparison};
use super::renewal::Renewal;
use super::source::DeploySource;
use super::space::SpacePlan;
use super::upload::UploadPlan;
use super::{DeployEffect, NodeChanges, NodePlan, ObstacleKind, accounts, machine};
use crate::api::addresses::ClusterAddresses;
use crate::node::loaded_ca::KnownCas;
use crate::node::{KernelShortage, LayerEntries, NodeError, NodeState, RemoteNode, SshKeys};
use crate::progress::patience::with_progress;
use crate::stage::{PackageChange, RebootReason};
use crate::survey::Survey;
use imgbuild_base::{AnyError, Events, Failure, event::Unit};
use imgbuild_cluster::layout::withheld_files;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::project::request::{BuildRequest, node_index};
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::Recipe;
use std::time::Duration;

/// How long to wait for ssh on a node whose member already responds. The two start together.
const SSH_TIMEOUT: Duration = Duration::from_secs(30);

/// Inspects nodes and plans their deploys. Agents hash their files at a low priority, so all nodes
/// can be inspected at once.
#[derive(Clone, Copy)]
pub(super) struct DeployPlanner<'a> {
    pub(super) request: &'a BuildRequest,
    pub(super) recipe: &'a Recipe,
    pub(super) addresses: &'a ClusterAddresses,
    pub(super) keys: &'a SshKeys,
    pub(super) secret: &'a ClusterSecret,
    pub(super) cas: &'a KnownCas,
    pub(super) survey: &'a Survey,
    /// Whether this is a dry run. Otherwise the nodes stay locked against other runs until the keys
    /// are dropped.
    pub(super) looks_only: bool,
    /// How long to wait for an unresponsive node, which may be booting.
    pub(super) patience: Duration,
    /// Whether changed nodes reboot even if they need not.
    pub(super) always_reboots: bool,
    pub(super) events: &'a Events,
}

impl<'a> DeployPlanner<'a> {
    /// Inspects a node and plans its deploy.
    pub(super) fn plan(&self, system: &'a NodeSystem) -> Result<NodePlan<'a>, AnyError> {
        let mut plan = self.forecast(system)?;
        self.warn_about_withheld(&plan.node, &plan.state, system, "this deploy removes")?;
        // A generation on trial must be confirmed or rolled back first.
        if plan.changes.effect != DeployEffect::AwaitConfirmation {
            let signer_change = SignerChange::of(&self.request.lock);
            plan.boot_chain = BootChainUpdate::plan(system, &plan.state.protection, signer_change)?;
        }
        for change in plan.boot_chain.describe_changes() {
            // Only a reboot proves that the machine still boots.
            plan.changes
                .require_reboot(RebootReason::Image, Some(change));
        }
        if plan.state.is_outdated() {
            plan.changes.require_reboot(RebootReason::OlderNode, None);
            plan.is_rescue = self.lacks_quorum(&plan.node, &plan.state);
        }
        if self.always_reboots
            && matches!(
                plan.changes.effect,
                DeployEffect::Certificates | DeployEffect::Etcd | DeployEffect::Live
            )
        {
            plan.changes.require_reboot(RebootReason::Requested, None);
        }
        plan.packages =
            self.compare_packages(&plan.node, &plan.state, &ComparedLayer::from_system(system))?;
        let plan = self.with_upload(self.with_loaded_ca(plan)?)?;
        self.warn_about_next_kernel(&plan);
        Ok(plan)
    }

    /// Gathers a node's facts for [`forecast`]. Fails if no deploy can install the system.
    fn forecast(&self, system: &'a NodeSystem) -> Result<NodePlan<'a>, AnyError> {
        let (node, state) = self.inspect_node(system.node.as_str())?;
        let member = self.survey.find_by_name(node.name);
        let answer = member.and_then(|member| member.answer.as_ref().ok());
        let is_listed = member.is_some_and(|member| member.listed.is_some());
        let facts = NodeFacts {
            state: &state,
            read_layer: &|generation| node.node_layer_entries(generation),
            address: None,
            etcd: answer.map(|answer| &answer.status),
            served_until: answer.and_then(|answer| answer.connection.certificate_until),
            is_listed: (is_listed || self.survey.leader.is_some()).then_some(is_listed),
        };
        let new = NewSystem {
            request: self.request,
            node: &self.recipe.nodes[node_index(self.recipe, node.name)?],
            system,
            secret: self.secret,
            signer: boot_chain::find_signer(system),
        };
        let found = forecast(facts, new)?;
        let mut obstacles = found.obstacles.iter();
        if let Some(obstacle) = obstacles.find(|it| it.kind == ObstacleKind::Impossible) {
            return Err(obstacle.to_error());
        }
        Ok(NodePlan {
            obstacles: found.obstacles,
            ..NodePlan::new(node, state, DeploySource::Built(system), found.changes)
        })
    }

    /// Only finds the differences between a node and its system.
    pub(super) fn compare(&self, system: &'a NodeSystem) -> Result<NodePlan<'a>, AnyError> {
        let (node, state) = self.inspect_node(system.node.as_str())?;
        node.require_current(&state)?;
        machine::check(self.recipe, node.name, &state)?;
        node_plan(
            node,
            state,
            DeploySource::Built(system),
            system,
            self.secret,
        )
    }

    /// Whether the node is a member of a cluster that is down. The node has to agree, as far as it can tell,
    /// because this machine may merely be cut off from etcd.
    pub(super) fn lacks_quorum(&self, node: &RemoteNode<'_>, state: &NodeState) -> bool {
        let mut members = self.recipe.members();
        members.any(|member| member.name.as_str() == node.name)
            && self.survey.failure_tolerance().is_none()
            && (!state.judges_etcd() || !node.problems_or_failure().is_empty())
    }

    /// Warns if the deploy leaves no space for a new kernel, which would end the security updates.
    fn warn_about_next_kernel(&self, plan: &NodePlan<'_>) {
        let shortage = match plan.upload.as_ref().map(|upload| &upload.placement) {
            // The deploy itself will be refused.
            Some(space) if !space.fits() => None,
            Some(space) => space.predict_kernel_shortage(&plan.state, plan.changes.effect),
            None => plan.state.find_kernel_shortage(),
        };
        if let Some(shortage) = shortage {
            self.events.warn_once(format!(
                "the next kernel will not fit on the boot partition of {}: {shortage}; {}",
                plan.name(),
                KernelShortage::REMEDY
            ));
        }
    }

    /// Completes a plan with the bytes to send and the space that they need.
    pub(super) fn with_upload(&self, mut plan: NodePlan<'a>) -> Result<NodePlan<'a>, AnyError> {
        if matches!(
            plan.changes.effect,
            DeployEffect::Nothing | DeployEffect::AwaitConfirmation
        ) {
            return Ok(plan);
        }
        let may_clean = plan.state.leftovers.is_none() && !self.looks_only;
        if may_clean && !SpacePlan::predict(plan.recipient(), &plan.state)?.fits() {
            plan.node.remove_leftovers()?;
            plan.state.free = plan.node.health()?.free;
        }
        plan.upload = Some(UploadPlan::new(plan.recipient(), self.events)?);
        Ok(plan)
    }

    /// Compares the packages that the node runs with those of `target`.
    pub(super) fn compare_packages(
        &self,
        node: &RemoteNode<'_>,
        state: &NodeState,
        target: &[ComparedLayer<'_>],
    ) -> Result<Vec<PackageChange>, NodeError> {
        if state.is_outdated() {
            self.events.note(format!(
                "{} runs an older system, so its packages are not listed",
                node.name
            ));
            return Ok(Vec::new());
        }
        let running = state
            .generations
            .get(&state.running)
            .map(ComparedLayer::from_generation);
        let comparison = PackageComparison {
            node,
            events: self.events,
        };
        let what = format!("comparing the packages of {}", node.name);
        with_progress(&what, self.events, || {
            comparison.between(&running.unwrap_or_default(), target)
        })
    }

    /// Warns if the node has an API server certificate that is no longer issued to it, and returns
    /// the certificate and key paths.
    fn warn_about_withheld(
        &self,
        node: &RemoteNode<'_>,
        state: &NodeState,
        system: &NodeSystem,
        consequence: &str,
    ) -> Result<Vec<String>, AnyError> {
        let name = &system.node;
        let in_recipe = self.recipe.nodes.iter().find(|node| node.name == *name);
        let (Some([certificate, key]), Some(running)) = (
            in_recipe.and_then(withheld_files),
            state.generations.get(&state.running),
        ) else {
            return Ok(Vec::new());
        };
        // The recipe may install a [[pki.client]] certificate at the same path.
        if system.own.at(&certificate).is_some()
            || !node.node_layer_entries(running)?.contains(&certificate)
        {
            return Ok(Vec::new());
        }
        self.events.warn(format!(
            "{name}: {consequence} /{certificate} and its key, which give a Kubernetes API server full access \
             to etcd. If a program on {name} uses them, add this line to its [[node]] and deploy: \
             pki.apiserver_client = true"
        ));
        Ok(vec![certificate, key])
    }

    /// Like [`Self::plan`], but only replaces the node's certificates.
    pub(super) fn plan_certificates(
        &self,
        system: &'a NodeSystem,
    ) -> Result<NodePlan<'a>, AnyError> {
        let (node, state) = self.inspect_node(system.node.as_str())?;
        node.require_current(&state)?;
        machine::check(self.recipe, node.name, &state)?;
        let signer = boot_chain::find_signer(system);
        boot_chain::check(system, signer, &state.protection, SignerChange::Refuse)?;
        let withheld = self.warn_about_withheld(&node, &state, system, "`renew` does not renew")?;
        let is_enough = |changes: &NodeChanges| {
            changes.effect != DeployEffect::Restart && changes.edits.is_empty()
        };
        match node_plan(
            node,
            state.clone(),
            DeploySource::Built(system),
            system,
            self.secret,
        ) {
            Ok(planned) if is_enough(&planned.changes) => return self.finish_renewal(planned),
            // Renewing would confirm the edits, or cancel their rollback.
            Ok(planned)
                if state.is_on_deploy_trial()
                    && planned.changes.effect == DeployEffect::Live
                    && is_deploying(&state) =>
            {
                let error =
                    Failure::Cluster.error(format!("a deploy to {} has not finished", node.name));
                return Err(error.hint(
                    "run `imgbuild deploy NAME` again, or wait until the node has rolled back",
                ));
            }
            Err(error) if error.downcast_ref::<NodeError>().is_some() => return Err(error),
            // The running system was built by a different version or recipe.
            _ => {}
        }
        let renewal = Renewal::new(&node, &state, system, &withheld)?;
        if !renewal.skipped.is_empty() {
            self.events.warn(format!(
                "{}: `renew` does not replace the recipe's own files. To apply the changes to {}, run \
                 `imgbuild deploy`",
                node.name,
                renewal.skipped.join(", ")
            ));
        }
        let source = DeploySource::Renewed(system, renewal);
        self.finish_renewal(node_plan(node, state, source, system, self.secret)?)
    }

    pub(super) fn inspect_node(
        &self,
        name: &'a str,
    ) -> Result<(RemoteNode<'a>, NodeState), AnyError> {
        let node = RemoteNode::find(name, self.addresses, self.keys)?;
        let answers = self
            .survey
            .members
            .iter()
            .any(|member| member.name == name && member.answer.is_ok());
        let patience = if answers {
            self.patience.min(SSH_TIMEOUT)
        } else {
            self.patience
        };
        node.wait_for_agent(patience, self.events)?;
        if !self.looks_only {
            node.lock_for_deploy()?;
        }
        let what = format!("inspecting {name}");
        let task = self.events.start(what, None, Unit::Items);
        let mut state = node.state()?;
        accounts::add_groups(&mut state, &self.request.resources);
        task.done();
        Ok((node, state))
    }
}

fn node_plan<'a>(
    node: RemoteNode<'a>,
    state: NodeState,
    source: DeploySource<'a>,
    system: &NodeSystem,
    secret: &ClusterSecret,
) -> Result<NodePlan<'a>, AnyError> {
    let target = source.target_generation(&node, &state)?;
    let read_layer = |generation: &_| node.node_layer_entries(generation);
    let mut changes = find_changes(&read_layer, &state, &target, system, secret)?;
    comparison::check(node.name, &changes)?;
    if !target.is_renewal {
        let new = LayerEntries::from_tree(&system.own);
        changes.credentials.add_history(&state, &new, secret);
    }
    Ok(NodePlan::new(node, state, source, changes))
}

/// Whether the generation that is being applied is more than a layer of renewed certificates.
fn is_deploying(state: &NodeState) -> bool {
    let applying = state
        .applying
        .and_then(|number| state.generations.get(&number));
    applying.is_some_and(|generation| generation.split_shared().1.len() == 1)
}
