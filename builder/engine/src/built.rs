//! A finished build and its files.

use crate::graph::StepCount;
use crate::output::names::OutputNames;
use crate::project::expiry::CertificateExpiry;
use imgbuild_base::{Digest, Epoch, NodeName};
use imgbuild_cluster::ClusterSummary;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::ImageFormat;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

/// A built image or other output file.
#[derive(Clone, Debug)]
pub struct BuiltImage {
    /// `None` if the file is shared by several nodes.
    pub owner: Option<OwningNode>,
    pub format: ImageFormat,
    /// File name in the output directory.
    pub name: String,
    pub path: PathBuf,
    pub sha256: Digest,
    /// In bytes.
    pub size: u64,
    /// Allocated size in bytes, without the holes of the sparse file.
    pub content: u64,
    /// Path of the block map, for images that have one.
    pub block_map: Option<PathBuf>,
    /// Whether the file already existed with this content.
    pub unchanged: bool,
}

/// The node that a file belongs to.
#[derive(Clone, Debug)]
pub struct OwningNode {
    pub node: NodeName,
    pub address: IpAddr,
}

impl BuiltImage {
    pub fn belongs_to(&self, node: &NodeName) -> bool {
        self.owner.as_ref().is_some_and(|owner| owner.node == *node)
    }
}

#[derive(Debug)]
pub struct BuildOutput {
    pub name: String,
    pub recipe: Recipe,
    pub out: PathBuf,
    pub names: OutputNames,
    /// Images and other output files, grouped by format, in recipe order.
    pub images: Vec<BuiltImage>,
    /// Node names, grouped by a description of the Raspberry Pi models that their images boot on.
    pub boards: BTreeMap<String, Vec<NodeName>>,
    pub admin: PathBuf,
    /// Path of the secret file, and whether this build created it.
    pub secret: (PathBuf, bool),
    pub facts: ClusterSummary,
    pub expiry: CertificateExpiry,
    /// The time at which all packages were last updated.
    pub packages_locked: Epoch,
    /// Number of steps run and reused.
    pub steps: StepCount,
    pub took: Duration,
}
