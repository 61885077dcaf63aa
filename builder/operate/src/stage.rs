//! Intermediate results that operations report as they become available.

use crate::snapshot::Snapshot;
use imgbuild_base::ByteSize;
use imgbuild_cluster::Exchange;
use imgbuild_cluster::admin::ClientCopies;
use imgbuild_engine::locking::create::LockReport;
use imgbuild_engine::project::request::Request;
use std::path::Path;
use std::time::Duration;

/// A finished part of an operation.
#[derive(Clone, Copy, Debug)]
pub enum Stage<'a> {
    /// A snapshot was saved to this file.
    Saved(&'a Path, &'a Snapshot),
    /// The lock was written, or compared in a dry run.
    Locked(&'a LockReport),
    /// The plan for each node. Nothing has changed yet.
    Planned(&'a [NodeReport]),
    /// The number of nodes that were changed.
    Updated(usize),
    /// The request's nodes have been deployed, or only inspected in a dry run.
    Deployed(&'a Request, &'a DeployReport),
    /// The CA rotation has reached this stage.
    CaReplaced(Exchange),
}

/// A callback for finished stages.
pub type Report<'a> = &'a dyn Fn(Stage<'_>);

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
    pub effect: Effect,
    /// The changed items: `kernel`, shared layers (`operating system`, `kernel modules`, `etcd`),
    /// and paths of files in the node layer.
    pub changes: Vec<String>,
    /// Sorted by name.
    pub packages: Vec<PackageChange>,
    /// Bytes to upload.
    pub size: ByteSize,
    /// The running generation.
    pub generation: u32,
    /// Duration of the deploy, or `None` if the node was not changed.
    pub took: Option<Duration>,
}

/// The action needed to apply a deploy's changes on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The node is up to date.
    Nothing,
    /// Certificates or etcd's users are replaced without a restart. etcd uses the new certificates
    /// for new connections.
    Certificates,
    Etcd,
    Restart,
    /// An interrupted run has already changed the node, which now waits to be confirmed as healthy.
    AwaitConfirmation,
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
