//! The interface between the rollout loop and the commands that use it.

use crate::api::addresses::{ClusterAddresses, MemberAddress};
use crate::api::{EndpointStatus, EtcdClient};
use crate::diagnosis::DataVerdict;
use crate::node::data_loss::DataGuard;
use crate::node::{NodeState, RemoteNode, SshKeys};
use imgbuild_base::{AnyError, Events, Failure};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use std::sync::OnceLock;
use std::time::Duration;

/// When non-members are changed, relative to the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientOrder {
    /// Before the members: no data and no quorum depend on them.
    First,
    /// After the members, because their etcd clients follow the members' version.
    Last,
}

#[derive(Clone, Debug)]
pub struct RolloutOptions {
    /// Whether the cluster may become unavailable if it has no member to spare.
    pub may_interrupt: bool,
    /// Nodes that do not keep others from stopping, whatever their state.
    pub ignore_unhealthy: Vec<String>,
    /// Whether nodes restart without running their `before_restart` commands.
    pub skip_before_restart: bool,
    /// Whether nodes reboot although that loses data in RAM.
    pub may_discard_data: bool,
    /// How long a node may take to boot and become healthy.
    pub patience: Duration,
    pub clients: ClientOrder,
}

impl Default for RolloutOptions {
    fn default() -> Self {
        Self {
            may_interrupt: false,
            ignore_unhealthy: Vec::new(),
            skip_before_restart: false,
            may_discard_data: false,
            patience: Duration::from_mins(10),
            clients: ClientOrder::First,
        }
    }
}

impl RolloutOptions {
    pub(crate) fn is_ignored(&self, node: &str) -> bool {
        self.ignore_unhealthy.iter().any(|name| name == node)
    }

    /// Returns the request's nodes. If that is the whole cluster, the ignored ones are left out.
    pub(crate) fn choose_nodes<'r>(
        &self,
        request: &'r BuildRequest,
    ) -> Result<Vec<&'r Node>, AnyError> {
        self.check_names(&request.project.recipe)?;
        let mut nodes = request.nodes();
        let is_ignored = |node: &&Node| self.is_ignored(node.name.as_str());
        if nodes.len() < request.project.recipe.nodes.len() || nodes.iter().all(is_ignored) {
            return Ok(nodes);
        }
        for node in nodes.extract_if(.., |node| is_ignored(node)) {
            let text = format!("leaving out {}, as --ignore-unhealthy names it", node.name);
            request.events.warn_once(text);
        }
        Ok(nodes)
    }

    pub(super) fn check_names(&self, recipe: &Recipe) -> Result<(), AnyError> {
        let names: Vec<&str> = recipe.nodes.iter().map(|it| it.name.as_str()).collect();
        let mut ignored = self.ignore_unhealthy.iter();
        let Some(unknown) = ignored.find(|name| !names.contains(&name.as_str())) else {
            return Ok(());
        };
        let error = Failure::Usage.error(format!("the recipe has no node {unknown}"));
        Err(error.hint(format!(
            "pass one of these to --ignore-unhealthy: {}",
            names.join(", ")
        )))
    }
}

/// The cluster in which a rollout runs.
#[derive(Clone, Copy)]
pub(crate) struct RolloutContext<'a> {
    pub(crate) recipe: &'a Recipe,
    pub(crate) client: &'a EtcdClient,
    pub(crate) addresses: &'a ClusterAddresses,
    pub(crate) keys: &'a SshKeys,
    pub(crate) options: &'a RolloutOptions,
    /// The result of comparing the members' data, which a rollout does only once.
    pub(crate) data: &'a OnceLock<DataVerdict>,
    pub(crate) events: &'a Events,
}

impl<'a> RolloutContext<'a> {
    pub(crate) fn data_guard(&self) -> DataGuard<'a> {
        DataGuard {
            disposable: &self.recipe.disposable,
            may_discard: self.options.may_discard_data,
            events: self.events,
        }
    }

    /// Returns `None` for a node that is not a member.
    pub(super) fn member_address(&self, node: &str) -> Option<&MemberAddress> {
        let mut members = self.addresses.members.iter();
        members.find(|address| address.node.as_deref() == Some(node))
    }

    pub(super) fn member_status(&self, node: &str) -> Option<EndpointStatus> {
        let (status, _) = self
            .client
            .status(&self.member_address(node)?.endpoint)
            .ok()?;
        Some(status)
    }
}

/// The properties of a change that decide which steps it needs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ChangeImpact {
    pub(crate) stops_etcd: bool,
    /// Whether a service other than etcd stops, so that the recipe's hooks run.
    pub(crate) stops_services: bool,
    pub(crate) reboots: bool,
    /// Whether a trial only switches files, and no unit starts, stops or reloads.
    pub(crate) spares_units: bool,
    pub(crate) changes_etcd_users: bool,
    /// Whether the node rolls back unless the change is confirmed.
    pub(crate) is_trial: bool,
    /// Whether an interrupted run has already made the change.
    pub(crate) is_resumed: bool,
    /// Whether the cluster is down, and cannot be repaired before this node has its new system. The
    /// trial then only asks that it boots and that its units start.
    pub(crate) is_rescue: bool,
}

impl ChangeImpact {
    pub(crate) fn reboot() -> Self {
        Self {
            stops_etcd: true,
            stops_services: true,
            reboots: true,
            ..Self::default()
        }
    }

    /// Whether the change only replaces files, such as certificates. That has to work in a cluster
    /// that is down because the old ones have expired.
    pub(super) const fn only_replaces_files(self) -> bool {
        !self.is_trial && !self.reboots
    }
}

/// A change to one node.
pub(crate) trait NodeChange {
    type Prepared;

    fn node(&self) -> RemoteNode<'_>;

    /// The state for which the change was planned. It is not made in any other.
    fn planned_state(&self) -> &NodeState;

    fn impact(&self) -> ChangeImpact;

    /// The progress message, such as "restarting NODE".
    fn activity(&self) -> String;

    /// Does the work that leaves the running system as it is.
    fn prepare(&self) -> Result<Self::Prepared, AnyError>;

    /// Makes the change, and returns the generation that the node will run.
    fn apply(&self, prepared: &Self::Prepared) -> Result<u32, AnyError>;

    /// Makes the change permanent.
    fn confirm(&self, prepared: &Self::Prepared, generation: u32) -> Result<(), AnyError>;
}
