//! Bringing nodes of a running cluster to what was built, one after the other.
//!
//! A node gets what it lacks beside what it runs, as a new generation ([`new_generation`]), and starts that on
//! trial. It is kept only when the member is back and has caught up ([`rollout`]); a node that is not confirmed as
//! healthy in time rolls back. So a deploy may be interrupted at any moment, and resume from
//! another machine.

mod boot_chain;
mod changes;
mod clocks;
mod cluster_health;
mod device_trees;
mod new_generation;
mod node_files;
mod plan;
mod renewal;
mod rollout;
pub(crate) mod run;
mod versions;

pub use changes::Effect;
pub use new_generation::NewGeneration;
pub use run::run;
pub use versions::VersionChangeError;

use crate::node::{NodeState, RemoteNode};
use crate::stage::NodeReport;
use crate::survey::{Survey, SurveyedMember};
use boot_chain::BootChainUpdate;
use changes::Changes;
use imgbuild_base::{AnyError, ByteSize, Failure};
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_recipe::resolved;
use renewal::Renewal;
use std::time::Duration;

/// What nodes are brought to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeployGoal {
    Built,
    /// What runs, with the certificates and keys that recipe and lock say.
    Certificates,
    /// What they ran before.
    Before,
}

/// When those nodes are changed that are not members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientOrder {
    /// Before the members: no data and no quorum depend on them.
    First,
    /// After the members, whose versions of etcd their programs follow.
    Last,
}

/// What is asked for.
#[derive(Clone, Copy, Debug)]
pub struct DeployOptions {
    pub goal: DeployGoal,
    /// Whether the nodes are only looked at.
    pub dry_run: bool,
    /// Whether the cluster may stand still where every member is needed.
    pub may_interrupt: bool,
    /// Whether a Raspberry Pi may start another kernel: nothing rolls back from one that does not reach its
    /// initramfs.
    pub may_change_kernel: bool,
    /// How long a node may take to start and prove itself before it rolls back.
    pub patience: Duration,
    pub clients: ClientOrder,
}

impl Default for DeployOptions {
    fn default() -> Self {
        Self {
            goal: DeployGoal::Built,
            dry_run: false,
            may_interrupt: false,
            may_change_kernel: false,
            patience: Duration::from_secs(600),
            clients: ClientOrder::First,
        }
    }
}

/// What is to happen to one node.
#[derive(Debug)]
pub struct NodePlan<'a> {
    node: RemoteNode<'a>,
    state: NodeState,
    source: DeploySource<'a>,
    boot_chain: BootChainUpdate,
    size: ByteSize,
    pub changes: Changes,
}

/// What a node is to run.
#[derive(Clone, Debug)]
enum DeploySource<'a> {
    Built(&'a NodeSystem),
    /// What runs, with certificates of what was built.
    Renewed(&'a NodeSystem, Renewal),
    /// What it has run before, by its number.
    Before(u32),
}

impl DeploySource<'_> {
    /// As files on a node that is as `state` says.
    fn target(&self, node: &RemoteNode<'_>, state: &NodeState) -> Result<NewGeneration, AnyError> {
        match self {
            Self::Built(system) => NewGeneration::of_system(system, state),
            Self::Renewed(system, renewal) => {
                let running = renewal::running(system, state)?;
                Ok(NewGeneration::renewed(running, renewal, state))
            }
            Self::Before(number) => match state.generations.get(number) {
                Some(generation) => Ok(NewGeneration::from_existing(generation)),
                None => Err(no_other(node.name)),
            },
        }
    }
}

impl NodePlan<'_> {
    #[must_use]
    pub const fn name(&self) -> &str {
        self.node.name
    }

    fn report(&self) -> NodeReport {
        NodeReport {
            node: self.name().to_owned(),
            effect: self.changes.effect,
            changes: self.changes.what.clone(),
            size: self.size,
            generation: self.state.running,
            took: None,
        }
    }

    /// Whether the node gets certificates and keeps a system that is not the one that was built.
    #[must_use]
    pub const fn is_renewal(&self) -> bool {
        matches!(self.source, DeploySource::Renewed(..))
    }
}

fn no_other(node: &str) -> AnyError {
    let text = format!("{node} has no previous generation to roll back to");
    Failure::Cluster.error(text)
}

/// Refuses versions of etcd that may not follow those that the nodes' members run.
pub fn check_versions(
    nodes: &[&resolved::Node],
    survey: &Survey,
) -> Result<(), VersionChangeError> {
    for node in nodes {
        let is_it = |seen: &&SurveyedMember| seen.name == node.name.as_str();
        let seen = survey.members.iter().find(is_it);
        let to = node.programs().and_then(|(source, _)| source.version());
        if let (Some(Ok(answer)), Some(to)) = (seen.map(|seen| &seen.answer), to) {
            versions::check(&answer.status, to)?;
        }
    }
    Ok(())
}
