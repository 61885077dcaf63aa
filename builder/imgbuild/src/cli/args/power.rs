//! Options of `reboot` and `shutdown`.

use super::complete;
use super::operate::{DiscardArgs, NodesArgs, UnhealthyArgs};
use clap::Args;
use imgbuild_operate::rollout::RolloutOptions;

#[derive(Args, Debug, Clone)]
pub(crate) struct PowerArgs {
    #[command(flatten)]
    pub(crate) nodes: NodesArgs,

    /// The node [default: all nodes].
    #[arg(add = complete::nodes())]
    pub(crate) node: Option<String>,

    /// Do not ask, and proceed even if the cluster cannot accept writes while a node is down (one
    /// or two members).
    #[arg(long, short)]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) unhealthy: UnhealthyArgs,

    /// Do not run the nodes' `before_restart` commands.
    #[arg(long)]
    pub(crate) skip_before_restart: bool,
}

impl PowerArgs {
    pub(crate) fn options(&self) -> RolloutOptions {
        RolloutOptions {
            skip_before_restart: self.skip_before_restart,
            ..self.unhealthy.options(self.yes)
        }
    }
}

#[derive(Args, Debug, Clone)]
pub(crate) struct RebootArgs {
    #[command(flatten)]
    pub(crate) power: PowerArgs,

    #[command(flatten)]
    pub(crate) discard: DiscardArgs,
}

#[derive(Args, Debug, Clone)]
pub(crate) struct ShutdownArgs {
    #[command(flatten)]
    pub(crate) power: PowerArgs,

    /// The cluster's name, to power off all nodes without being prompted.
    #[arg(long, value_name = "NAME", conflicts_with = "node")]
    pub(crate) confirm: Option<String>,
}
