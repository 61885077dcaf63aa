//! Where a node's next generation comes from.

use super::accounts;
use super::new_generation::NewGeneration;
use super::renewal::{self, Renewal};
use crate::node::{NodeState, RemoteNode};
use imgbuild_base::{AnyError, Epoch, Failure};
use imgbuild_cluster::CERTIFICATES_UNTIL;
use imgbuild_engine::images::node_disk::NodeSystem;

/// The origin of a node's next generation.
#[derive(Clone, Debug)]
pub(super) enum DeploySource<'a> {
    Built(&'a NodeSystem),
    /// The running system, with the build's certificates.
    Renewed(&'a NodeSystem, Renewal),
    /// An earlier generation, by number.
    Before(u32),
}

impl DeploySource<'_> {
    /// Returns the build that the certificates come from.
    pub(super) const fn system(&self) -> Option<&NodeSystem> {
        match self {
            Self::Built(system) | Self::Renewed(system, _) => Some(system),
            Self::Before(_) => None,
        }
    }

    /// Returns when the first of the build's certificates for this node expires.
    pub(super) fn certificates_until(&self) -> Option<Epoch> {
        read_certificates_until(self.system()?)
    }

    /// Returns the generation to install on a node in this `state`.
    pub(super) fn target_generation(
        &self,
        node: &RemoteNode<'_>,
        state: &NodeState,
    ) -> Result<NewGeneration, AnyError> {
        match self {
            Self::Built(system) => {
                accounts::check(system, state)?;
                NewGeneration::from_system(system, state)
            }
            Self::Renewed(system, renewal) => {
                let running = renewal::running_generation(system, state)?;
                Ok(NewGeneration::renewed(running, renewal, state))
            }
            Self::Before(number) => match state.generations.get(number) {
                Some(generation) => Ok(NewGeneration::from_existing(generation)),
                None => Err(no_previous_generation_error(node.name)),
            },
        }
    }
}

pub(super) fn read_certificates_until(system: &NodeSystem) -> Option<Epoch> {
    let text = std::str::from_utf8(system.own.file(CERTIFICATES_UNTIL)?).ok()?;
    text.trim().parse().ok().map(Epoch::from_u32)
}

/// A node that receives a generation, in the state that the plan found.
#[derive(Clone, Copy)]
pub(super) struct Recipient<'a> {
    pub(super) node: &'a RemoteNode<'a>,
    pub(super) state: &'a NodeState,
    pub(super) source: &'a DeploySource<'a>,
}

pub(super) fn no_previous_generation_error(node: &str) -> AnyError {
    let text = format!("{node} has no previous generation to roll back to");
    Failure::Cluster.error(text)
}
