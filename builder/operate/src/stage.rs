//! Intermediate results that operations report as they become available.

use crate::snapshot::Snapshot;
use imgbuild_base::ByteSize;
use imgbuild_cluster::RotationStage;
use imgbuild_cluster::admin::ClientCopies;
use imgbuild_engine::locking::create::LockReport;
use imgbuild_engine::output::node_history::FormerIdentity;
use imgbuild_engine::project::request::BuildRequest;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// A finished part of an operation.
#[derive(Clone, Copy, Debug)]
pub enum OperationStage<'a> {
    /// A snapshot was saved to this file.
    Saved(&'a Path, &'a Snapshot),
    /// The lock was written, or compared in a dry run.
    Locked(&'a LockReport),
    /// The nodes that get a new name or address. Nothing has changed yet.
    Moving(&'a [NodeMove]),
    /// The plan for each node. Nothing has changed yet.
    Planned(&'a [NodeReport]),
    /// The number of nodes that were changed.
    Updated(usize),
    /// The request's nodes have been deployed, or only inspected in a dry run.
    Deployed(&'a BuildRequest, &'a DeployReport),
    /// The CA rotation has reached this stage.
    CaReplaced(RotationStage),
}

/// A callback for finished stages.
pub type StageCallback<'a> = &'a dyn Fn(OperationStage<'_>);

#[derive(Clone, Debug)]
pub struct NodeMove {
    pub node: String,
    pub former: Vec<FormerIdentity>,
    pub address: IpAddr,
}

#[derive(Clone, Debug)]
pub struct DeployReport {
    pub dry_run: bool,
    /// In recipe order.
    pub nodes: Vec<NodeReport>,
    /// Changed files that must be copied to client machines again.
    pub copies: Vec<ClientCopies>,
}

#[derive(Clone, Debug)]
pub struct NodeReport {
    pub node: String,
    pub effect: DeployEffect,
    /// The changed items: `kernel`, shared layers (`operating system`, `kernel modules`, `etcd`),
    /// and paths of files in the node layer.
    pub changes: Vec<String>,
    pub outline: ChangeOutline,
    /// Empty if the node reboots.
    pub units: BTreeMap<String, UnitAction>,
    /// Empty unless the node reboots.
    pub reboot_causes: Vec<RebootCause>,
    /// Sorted by name.
    pub packages: Vec<PackageChange>,
    /// Bytes to upload.
    pub size: ByteSize,
    /// The size of the new files, including the blocks that the node already has.
    pub stored: ByteSize,
    /// The running generation.
    pub generation: u32,
    /// Whether it gets older packages or certificates than it has.
    pub gets_older_lock: bool,
    /// Duration of the deploy, or `None` if the node was not changed.
    pub took: Option<Duration>,
}

/// Sorts the changes of a node layer by how much they matter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangeOutline {
    /// Sentences about CAs, the names in certificates, and who has access.
    pub notable: BTreeSet<String>,
    /// Certificates and keys that are only replaced.
    pub reissued: BTreeSet<String>,
    pub added: BTreeSet<String>,
    pub removed: BTreeSet<String>,
}

/// The action needed to apply a deploy's changes on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeployEffect {
    /// The node is up to date.
    Nothing,
    /// Certificates or etcd's users are replaced without a restart. etcd uses the new certificates
    /// for new connections.
    Certificates,
    Etcd,
    /// Files are replaced on trial, and the units that read them restart or reload.
    Live,
    Restart,
    /// An interrupted run has already changed the node, which now waits to be confirmed as healthy.
    AwaitConfirmation,
}

/// A live change's action on a unit. If several apply, the greatest wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnitAction {
    Reload,
    Restart,
    Start,
    Stop,
}

impl UnitAction {
    pub const fn verb(self) -> &'static str {
        match self {
            Self::Reload => "reload",
            Self::Restart => "restart",
            Self::Start => "start",
            Self::Stop => "stop",
        }
    }
}

/// A change that cannot be applied to the running system.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RebootCause {
    pub reason: RebootReason,
    /// One of [`NodeReport::changes`], or `None` if the reason applies to them all.
    pub change: Option<String>,
}

/// The reasons that the recipe cannot avoid come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RebootReason {
    Requested,
    Rollback,
    /// The kernel, the boot loader or a shared layer.
    Image,
    OlderNode,
    /// A file that imgbuild generates, or a `[[directory]]`.
    System,
    FileType,
    UnitType,
    EarlyUnit,
    TooLarge,
    PersistentFile,
    OneshotUnit,
    UndeclaredFile,
}

impl RebootReason {
    pub const fn explanation(self) -> &'static str {
        match self {
            Self::Requested => "--reboot was passed, or the nodes are getting a new secret",
            Self::Rollback => "a rollback always reboots",
            Self::Image => "boot files and shared layers are loaded only at boot",
            Self::OlderNode => "the running system is too old for changes without a reboot",
            Self::System => "system settings take effect only at boot",
            Self::FileType => "changes to a path's type, and `remove`, take effect only at boot",
            Self::UnitType => {
                "only services, timers and paths that are not templates can be restarted"
            }
            Self::EarlyUnit => "the unit starts early in the boot, or refuses to be restarted",
            Self::TooLarge => "the changed files exceed 16 MiB, or the memory available for them",
            Self::PersistentFile => {
                "/var, /home and persistent directories are updated only at boot"
            }
            Self::OneshotUnit => "the effects of a oneshot service cannot be undone",
            Self::UndeclaredFile => "the recipe does not list the units that read the file",
        }
    }

    /// Returns how to avoid the reboot, if the recipe can.
    pub const fn hint(self) -> Option<&'static str> {
        match self {
            Self::UndeclaredFile => Some(
                "set `restart = [\"NAME.service\"]` or `reload` in its [[file]], or `restart = []` if no unit \
                 needs either",
            ),
            Self::OneshotUnit => {
                Some("for later changes, give it `RemainAfterExit=yes` and an `ExecStop=`")
            }
            Self::PersistentFile => {
                Some("put files that the node never changes in another directory, such as /etc")
            }
            _ => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackageChange {
    pub name: String,
    pub kind: PackageChangeKind,
    /// `None` if the package is added, or the node cannot report its version.
    pub old: Option<String>,
    /// `None` if the package is removed.
    pub new: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PackageChangeKind {
    Added,
    Removed,
    Changed,
}
