//! A finished build and its files.

use crate::output::names::OutputNames;
use crate::realise::StepCount;
use imgbuild_base::{Digest, NodeName};
use imgbuild_cluster::ClusterSummary;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Format;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

/// A finished image, or another file in one of the formats.
#[derive(Clone, Debug)]
pub struct BuiltImage {
    /// Whose it is, if it is one node's.
    pub owner: Option<OwningNode>,
    pub format: Format,
    /// The file's name in the output directory.
    pub name: String,
    pub path: PathBuf,
    /// Its SHA-256.
    pub sha256: Digest,
    /// Its size in bytes.
    pub size: u64,
    /// Allocated size in bytes, without the holes of the sparse file.
    pub content: u64,
    /// Its block map, if it is an image that has one.
    pub block_map: Option<PathBuf>,
    /// Whether the file already existed with this content.
    pub unchanged: bool,
}

/// The node that a file is for.
#[derive(Clone, Debug)]
pub struct OwningNode {
    pub node: NodeName,
    pub address: IpAddr,
}

impl BuiltImage {
    pub fn is_of(&self, node: &NodeName) -> bool {
        self.owner.as_ref().is_some_and(|owner| owner.node == *node)
    }
}

#[derive(Debug)]
pub struct Built {
    pub name: String,
    pub recipe: Recipe,
    pub out: PathBuf,
    pub names: OutputNames,
    /// The images and other files: by format, in the order of the recipe.
    pub images: Vec<BuiltImage>,
    /// The nodes by the Raspberry Pi models that their images boot, in words.
    pub boards: BTreeMap<String, Vec<NodeName>>,
    pub admin: PathBuf,
    /// The secret's file, and whether this build made it.
    pub secret: (PathBuf, bool),
    pub facts: ClusterSummary,
    /// How many steps were done, and how many found.
    pub steps: StepCount,
    pub took: Duration,
}
