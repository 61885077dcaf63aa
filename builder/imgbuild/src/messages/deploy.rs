//! JSON output of the commands that change running nodes.

use imgbuild_cluster::admin;
use imgbuild_operate::{deploy, stage};
use schemars::JsonSchema;
use serde::Serialize;

/// The result of a deployment or its dry run.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Deploy {
    /// Whether this was a dry run.
    pub(crate) dry_run: bool,
    /// The nodes, in recipe order.
    pub(crate) nodes: Vec<Node>,
    /// Changed files that must be copied to other machines again.
    pub(crate) copies: Vec<Copies>,
}

/// Files in the output directory that other machines have copies of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct Copies {
    /// A description of the machines and of the files' location on them.
    pub(crate) machines: String,
    /// The files' paths, relative to `admin/`.
    pub(crate) files: Vec<String>,
    /// The command that makes programs on those machines use the files; empty if they reload them
    /// automatically.
    pub(crate) then: String,
}

/// The outcome for one node.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Node {
    /// Its name.
    pub(crate) node: String,
    /// The action that the change requires.
    pub(crate) effect: Effect,
    /// Whether the node reboots.
    pub(crate) reboots: bool,
    /// The changes that need the reboot.
    pub(crate) reboot_causes: Vec<RebootCause>,
    /// The units that are affected instead of a reboot, sorted by name.
    pub(crate) units: Vec<UnitChange>,
    /// The parts that change: `kernel`, shared layers (`operating system`, `kernel modules`,
    /// `etcd`), and paths of the node's own files.
    pub(crate) changes: Vec<String>,
    /// The Debian packages that are added, removed or changed, and `etcd`, sorted by name.
    pub(crate) packages: Vec<PackageChange>,
    /// Whether the node gets older packages or certificates than it has.
    pub(crate) older_lock: bool,
    /// Bytes to send to the node.
    pub(crate) size: u64,
    /// Bytes of new files on the node, including the blocks that it copies from its own files.
    pub(crate) stored: u64,
    /// The running generation.
    pub(crate) generation: u32,
    /// Duration in seconds; null if nothing was done.
    pub(crate) seconds: Option<f64>,
}

/// A reason why a node reboots.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct RebootCause {
    /// One of the node's `changes`; null if the reason applies to them all.
    pub(crate) change: Option<String>,
    /// The reason, in words.
    pub(crate) reason: String,
    /// How to avoid the reboot; null if the recipe cannot.
    pub(crate) hint: Option<String>,
}

/// A unit that a deploy affects without a reboot.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct UnitChange {
    /// The unit's name.
    pub(crate) name: String,
    /// The action on it.
    pub(crate) action: UnitAction,
}

/// The action taken on a unit.
#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum UnitAction {
    /// It reloads its files.
    Reload,
    /// It restarts, if it is running or enabled.
    Restart,
    /// It is newly enabled.
    Start,
    /// It is removed, disabled or masked.
    Stop,
}

/// A difference between the packages that a node runs and those that it gets.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct PackageChange {
    /// The package's name.
    pub(crate) name: String,
    /// The kind of difference.
    pub(crate) change: PackageChangeKind,
    /// The running version; null if the package is added, or an older node cannot report it.
    pub(crate) old: Option<String>,
    /// The new version; null if the package is removed.
    pub(crate) new: Option<String>,
}

/// What happens to a package.
#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum PackageChangeKind {
    /// The node does not have it yet.
    Added,
    /// The new system does not have it.
    Removed,
    /// The new system has a different version.
    Changed,
}

/// The effect of a change on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Effect {
    /// Nothing: the node is up to date.
    Nothing,
    /// Certificates or etcd's users are replaced while it runs.
    Certificates,
    /// Only etcd restarts.
    Etcd,
    /// The node restarts. If `reboots` is false, its files are replaced and only its `units` do.
    Restart,
    /// The node was changed by an interrupted run, and is waiting to be confirmed as healthy.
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
            effect: report.effect.into(),
            reboots: report.effect == deploy::DeployEffect::Restart,
            reboot_causes: report.reboot_causes.iter().map(Into::into).collect(),
            units: report.units.iter().map(Into::into).collect(),
            changes: report.changes.clone(),
            packages: report.packages.iter().map(Into::into).collect(),
            older_lock: report.gets_older_lock,
            size: report.size.get(),
            stored: report.stored.get(),
            generation: report.generation,
            seconds: report.took.map(|took| took.as_secs_f64()),
        }
    }
}

impl From<deploy::DeployEffect> for Effect {
    fn from(effect: deploy::DeployEffect) -> Self {
        match effect {
            deploy::DeployEffect::Nothing => Self::Nothing,
            deploy::DeployEffect::Certificates => Self::Certificates,
            deploy::DeployEffect::Etcd => Self::Etcd,
            deploy::DeployEffect::Live | deploy::DeployEffect::Restart => Self::Restart,
            deploy::DeployEffect::AwaitConfirmation => Self::Judge,
        }
    }
}

impl From<&stage::RebootCause> for RebootCause {
    fn from(cause: &stage::RebootCause) -> Self {
        Self {
            change: cause.change.clone(),
            reason: cause.reason.explanation().to_owned(),
            hint: cause.reason.hint().map(str::to_owned),
        }
    }
}

impl From<(&String, &stage::UnitAction)> for UnitChange {
    fn from((name, action): (&String, &stage::UnitAction)) -> Self {
        Self {
            name: name.clone(),
            action: match action {
                stage::UnitAction::Reload => UnitAction::Reload,
                stage::UnitAction::Restart => UnitAction::Restart,
                stage::UnitAction::Start => UnitAction::Start,
                stage::UnitAction::Stop => UnitAction::Stop,
            },
        }
    }
}

impl From<&deploy::PackageChange> for PackageChange {
    fn from(change: &deploy::PackageChange) -> Self {
        Self {
            name: change.name.clone(),
            change: match change.kind {
                deploy::PackageChangeKind::Added => PackageChangeKind::Added,
                deploy::PackageChangeKind::Removed => PackageChangeKind::Removed,
                deploy::PackageChangeKind::Changed => PackageChangeKind::Changed,
            },
            old: change.old.clone(),
            new: change.new.clone(),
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

/// Nodes that were rebooted or shut down.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct PoweredNodes {
    /// Their names, in the order in which they went down.
    pub(crate) nodes: Vec<String>,
}
