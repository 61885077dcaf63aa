//! What operations report while they work: each result as soon as it is there.

use crate::deploy::Effect;
use crate::snapshot::Snapshot;
use imgbuild_base::ByteSize;
use imgbuild_cluster::Exchange;
use imgbuild_cluster::admin::ClientCopies;
use imgbuild_engine::lock::create::LockReport;
use imgbuild_engine::project::request::Request;
use std::path::Path;
use std::time::Duration;

/// A finished part of an operation.
#[derive(Clone, Copy, Debug)]
pub enum Stage<'a> {
    /// The cluster's data are in this file.
    Saved(&'a Path, &'a Snapshot),
    /// The lock was written, or compared in a dry run.
    Locked(&'a LockReport),
    /// What the nodes need. Nothing has changed yet.
    Planned(&'a [NodeReport]),
    /// So many nodes were changed.
    Updated(usize),
    /// The nodes of this request are done, or were only looked at in a dry run.
    Deployed(&'a Request, &'a DeployReport),
    /// The replacement of the CA has come so far.
    CaReplaced(Exchange),
}

/// Takes each stage when it is finished.
pub type Report<'a> = &'a dyn Fn(Stage<'_>);

#[derive(Clone, Debug)]
pub struct DeployReport {
    pub dry_run: bool,
    /// In the order of the recipe.
    pub nodes: Vec<NodeReport>,
    /// Files that changed, and of which machines elsewhere need new copies.
    pub copies: Vec<ClientCopies>,
}

#[derive(Clone, Debug)]
pub struct NodeReport {
    pub node: String,
    pub effect: Effect,
    /// `kernel`, shared layers (`operating system`, `kernel modules`, `etcd`), and paths of the node's own files.
    pub changes: Vec<String>,
    /// How much is to be sent.
    pub size: ByteSize,
    /// The one that runs.
    pub generation: u32,
    /// How long it took, if anything was done.
    pub took: Option<Duration>,
}
