//! JSON output of the commands that change running nodes.

use imgbuild_cluster::admin;
use imgbuild_operate::{deploy, stage};
use schemars::JsonSchema;
use serde::Serialize;

/// Nodes that were brought to what was built, or would be.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Deploy {
    /// Whether this was a dry run.
    pub(crate) dry_run: bool,
    /// In the order of the recipe.
    pub(crate) nodes: Vec<Node>,
    /// Files that changed, and of which machines elsewhere need new copies.
    pub(crate) copies: Vec<Copies>,
}

/// Files of the output directory of which machines elsewhere have copies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct Copies {
    /// Which machines, and where they have the files.
    pub(crate) machines: String,
    /// The files' paths below `admin/`.
    pub(crate) files: Vec<String>,
    /// The command that makes programs there use the files; empty if they reload them automatically.
    pub(crate) then: String,
}

/// A node and what became of it.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Node {
    /// Its name.
    pub(crate) node: String,
    /// What the change requires.
    pub(crate) effect: Effect,
    /// What changes: `kernel`, shared layers (`operating system`, `kernel modules`, `etcd`), and paths of the node's own files.
    pub(crate) changes: Vec<String>,
    /// Bytes to send to the node.
    pub(crate) size: u64,
    /// The running generation.
    pub(crate) generation: u32,
    /// Duration in seconds; null if nothing was done.
    pub(crate) seconds: Option<f64>,
}

/// What becomes of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Effect {
    /// Nothing: the node is up to date.
    Nothing,
    /// Certificates or etcd's users are replaced while it runs.
    Certificates,
    /// Only etcd restarts.
    Etcd,
    /// The node restarts.
    Restart,
    /// It was changed in a run that was interrupted, and waiting for confirmation that it is healthy.
    Judge,
}

/// The members of a cluster.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Members {
    /// The node that joined or left.
    pub(crate) node: String,
    /// The recipe's nodes that are now members.
    pub(crate) members: Vec<String>,
}

/// A cluster that was created again.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Restore {
    /// Its members.
    pub(crate) members: Vec<String>,
}

impl From<&stage::DeployReport> for Deploy {
    fn from(report: &stage::DeployReport) -> Self {
        Self {
            dry_run: report.dry_run,
            nodes: report.nodes.iter().map(Into::into).collect(),
            copies: report.copies.iter().map(Into::into).collect(),
        }
    }
}

impl From<&stage::NodeReport> for Node {
    fn from(report: &stage::NodeReport) -> Self {
        Self {
            node: report.node.clone(),
            effect: match report.effect {
                deploy::Effect::Nothing => Effect::Nothing,
                deploy::Effect::Certificates => Effect::Certificates,
                deploy::Effect::Etcd => Effect::Etcd,
                deploy::Effect::Restart => Effect::Restart,
                deploy::Effect::Judge => Effect::Judge,
            },
            changes: report.changes.clone(),
            size: report.size.get(),
            generation: report.generation,
            seconds: report.took.map(|took| took.as_secs_f64()),
        }
    }
}

impl From<&admin::ClientCopies> for Copies {
    fn from(copies: &admin::ClientCopies) -> Self {
        Self {
            machines: copies.machines.clone(),
            files: copies.files.clone(),
            then: copies.reload.to_owned(),
        }
    }
}
