//! Installs systems on nodes whose cluster cannot be healthy yet, for [`crate::moving`]. Each still
//! runs on trial, but is confirmed as soon as the node answers at its new address.

use super::callbacks::DeployCallbacks;
use super::pass::Pass;
use super::plan::DeployPlanner;
use super::rollout::NodeDeploy;
use super::{DeployEffect, DeployOptions, NewGeneration, NodePlan, check_versions, clocks};
use crate::cluster_access::ClusterAccess;
use crate::node::{FileRole, NodeError, RemoteNode, query_each};
use crate::progress::patience::{PollResult, wait_for};
use crate::progress::unfinished::OperationGuard;
use crate::rollout::NodeChange;
use crate::stage::{DeployReport, OperationStage};
use crate::survey::Survey;
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::output::node_history::NodeHistory;
use imgbuild_engine::project::request::BuildRequest;

pub(crate) struct Relocation<'a> {
    pub(crate) request: &'a BuildRequest,
    pub(crate) access: &'a ClusterAccess,
    pub(crate) history: &'a NodeHistory,
    pub(crate) options: &'a DeployOptions,
    pub(crate) callbacks: DeployCallbacks<'a>,
}

impl Relocation<'_> {
    /// Reboots one node at a time into its system, and then calls `arrived` with its name.
    pub(crate) fn reboot_one_at_a_time(
        &self,
        systems: &[NodeSystem],
        arrived: &dyn Fn(&str),
    ) -> Result<(), AnyError> {
        self.install_systems(systems, true, &|changes| {
            for change in changes {
                let node = change.node();
                let mut generation = change.planned_state().running;
                if change.plan.changes.effect != DeployEffect::Nothing {
                    let target = change.prepare()?;
                    generation = start_trial(change, &target)?;
                    self.confirm_arrival(change, &target, generation)?;
                }
                // A rollback would take the node away from the address that etcd lists.
                node.prune_generations(&[generation])?;
                arrived(node.name);
            }
            Ok(())
        })
    }

    /// Changes all nodes before it waits for any, because a unit may not start without a quorum.
    pub(crate) fn switch_together(&self, systems: &[NodeSystem]) -> Result<(), AnyError> {
        self.install_systems(systems, false, &|changes| {
            let mut trials = Vec::new();
            for change in changes {
                if change.plan.changes.effect != DeployEffect::Nothing {
                    let target = change.prepare()?;
                    trials.push((change, start_trial(change, &target)?, target));
                }
            }
            trials.iter().try_for_each(|(change, generation, target)| {
                self.confirm_arrival(change, target, *generation)
            })
        })
    }

    /// Plans the changes with the checks of any deploy, and passes them to `apply`.
    fn install_systems(
        &self,
        systems: &[NodeSystem],
        always_reboots: bool,
        apply: &dyn Fn(&[NodeDeploy<'_, '_>]) -> Result<(), AnyError>,
    ) -> Result<(), AnyError> {
        let (request, access) = (self.request, self.access);
        let survey = Survey::take(&access.client, &access.addresses.members);
        check_versions(&request.nodes(), &request.lock, &survey)?;
        // Most passes of a resumed move have nothing to do.
        let report = |stage: OperationStage<'_>| match stage {
            OperationStage::Planned(nodes)
                if nodes
                    .iter()
                    .all(|node| node.effect == DeployEffect::Nothing) => {}
            stage => (self.callbacks.report)(stage),
        };
        let pass = Pass {
            request,
            access,
            survey: &survey,
            keys: None,
            options: self.options,
            callbacks: DeployCallbacks {
                report: &report,
                ..self.callbacks
            },
            may_renew_first: false,
        };
        let planner = DeployPlanner {
            always_reboots,
            ..pass.create_planner()
        };
        let plans = query_each(systems, |system| planner.plan(system));
        let plans: Vec<NodePlan<'_>> = plans.into_iter().collect::<Result<_, _>>()?;
        let review = pass.review_build(&plans)?;
        if self.options.dry_run {
            let report = DeployReport {
                dry_run: true,
                nodes: review.nodes,
                copies: Vec::new(),
            };
            (self.callbacks.report)(OperationStage::Deployed(request, &report));
            return Ok(());
        }
        pass.ask(&review)?;
        let id = Pass::identify(systems);
        let deploy = &pass.prepare_rollout(&id);
        clocks::advance(&Vec::from_iter(&plans), &survey, deploy.cx)?;
        let unfinished = OperationGuard::begin();
        unfinished.set_current_state(
            "the move has not finished, and etcd may have no quorum until it has",
        );
        let changes = plans.iter().map(|plan| NodeDeploy { plan, deploy });
        apply(&changes.collect::<Vec<_>>())
    }

    fn confirm_arrival(
        &self,
        change: &NodeDeploy<'_, '_>,
        target: &NewGeneration,
        generation: u32,
    ) -> Result<(), AnyError> {
        let node = change.node();
        let recipe = &self.request.project.recipe;
        let own = recipe.nodes.iter().find(|it| it.name.as_str() == node.name);
        let former = own.map(|own| self.history.list_addresses(&own.name));
        let former = former.unwrap_or_default();
        let look = || match node.generations() {
            Err(error) => PollResult::NotYet(error.reason()),
            Ok(state) if state.running != generation || state.applying.is_some() => {
                let why = format!("it has not started generation {generation}");
                let has_failed = state.failed_trials().any(|it| it == generation);
                if has_failed {
                    PollResult::Done(Err(why))
                } else {
                    PollResult::NotYet(why)
                }
            }
            // As with DHCP, while the old reservation lasts.
            Ok(_) if former.contains(&node.find_address().ip()) => {
                node.reconnect();
                PollResult::NotYet("it still has its former address".to_owned())
            }
            Ok(_) => PollResult::Done(Ok(())),
        };
        let what = format!("waiting for {} at {}", node.name, node.address.ip());
        let waited = wait_for(
            &what,
            self.options.rollout.patience,
            &self.request.events,
            look,
        );
        waited.flatten().map_err(|why| {
            let (name, address) = (node.name, node.address.ip());
            let error = format!("{name} did not come up at {address}: {why}");
            Failure::Cluster.error(error).hint(
                "it rolls back to its previous system and address. Check the recipe's [network], and that \
                 this machine reaches the new address, then run the same command again",
            )
        })?;
        node.renew_lock()?;
        change.confirm(target, generation)
    }
}

fn start_trial(change: &NodeDeploy<'_, '_>, target: &NewGeneration) -> Result<u32, AnyError> {
    change.node().lock_unchanged(change.planned_state())?;
    change.apply(target)
}

/// Whether the node runs a generation with the node layer of `system`.
pub(crate) fn runs_system(node: &RemoteNode<'_>, system: &NodeSystem) -> Result<bool, NodeError> {
    let state = node.generations()?;
    let running = state.generations.get(&state.running);
    let running = running.and_then(|it| it.digests(FileRole::Layer).pop());
    Ok(running.is_some() && running == system.layers.last().map(|it| it.body.digest()))
}
