//! Build planning, as a pure function of the recipe and the lock.
//!
//! A recipe expands to these [`steps`](crate::steps):
//!
//! ```text
//! fetch:PACKAGE ─► unpack:PACKAGE ─┬─► compose ─┬─► base-layer ────┐
//!                                  │            ├─► modules-layer ─┤
//!                                  │            └─► boot ──────────┤
//!                                  ├─► etcd ─► etcd-layer ─────────┼─► disk:NODE
//!   go-toolchain ─┬─► go-modules ─►┤                node-layer:NODE┘
//!                 └───────────────►┤
//!   fetch:ARCHIVE ────────────────►┘
//! ```
//!
//! Each download, program and container image adds a `content-layer:NAME`, which also depends on
//! `base-layer`. A program comes from `go-program:NAME`, which is compiled like etcd.
//!
//! etcd comes from one of three sources: Debian's packages, Go modules or upstream's archive. If
//! nodes differ in machine, packages, kernel arguments or etcd, each variant gets its own steps, and
//! identical steps are merged. An overlay archive, `overlay:NODE`, needs only `etcd-layer`, so a
//! build without disks fetches no packages except etcd's.

mod content;
mod digests;
mod error;
mod go;
mod input;
mod local;
mod planner;
pub mod programs;

pub use content::ContentLayer;
pub use error::PlanError;
pub use input::PlanInput;
pub use local::{LocalContent, ReleasedLayers};
pub use planner::PlatformSteps;

use crate::graph::{StepGraph, StepHandle, StoreRoot};
use crate::steps::compose::ComposeBase;
use crate::steps::content_layer::ContentPart;
use crate::steps::layer::PlannedLayer;
use crate::steps::node::{add_disk, add_overlay};
use crate::steps::unpack::UnpackPackage;
use imgbuild_base::{Digest, Epoch, NodeName};
use imgbuild_recipe::resolved::{ImageFormat, Machine, Node};
use imgbuild_store::{Coverage, StepKey};
use planner::Planner;
use std::collections::{BTreeMap, BTreeSet};

/// The complete plan for a build.
#[derive(Debug)]
pub struct BuildPlan {
    pub graph: StepGraph,
    /// Timestamp of all content that is not shared.
    pub epoch: Epoch,
    /// Steps that unpack the packages, in lock order.
    pub packages: BTreeMap<Machine, Vec<StepHandle<UnpackPackage>>>,
    /// The distinct platforms of the selected nodes, meaning everything below their node layers.
    /// Empty if no disks are requested.
    pub platforms: Vec<PlatformSteps>,
    /// Each node's index into `platforms`.
    pub platform_of: BTreeMap<NodeName, usize>,
    /// Each node's etcd layer, if it has one. Overlay archives need it without a platform.
    pub etcd_layer_of: BTreeMap<NodeName, PlannedLayer>,
    /// The store root that keeps the results alive.
    pub root: Option<StoreRoot>,
}

/// A base system and the nodes that run it.
#[derive(Debug)]
pub struct SharedSystem<'a> {
    pub machine: Machine,
    pub base: StepHandle<ComposeBase>,
    pub nodes: Vec<&'a Node>,
    /// The artifacts of each node.
    pub content: BTreeMap<NodeName, Vec<ContentPart>>,
}

impl BuildPlan {
    /// Plans a build.
    ///
    /// # Errors
    /// Fails if the recipe or the lock is unusable.
    pub fn new(input: &PlanInput<'_>) -> Result<Self, PlanError> {
        let mut graph = StepGraph::default();
        let mut packages = BTreeMap::new();
        let mut platforms: Vec<PlatformSteps> = Vec::new();
        let mut platform_of = BTreeMap::new();
        let mut etcd_layer_of = BTreeMap::new();
        for machine in input.recipe.machines() {
            let mut planner = Planner::new(input, machine, &mut graph)?;
            packages.insert(machine, planner.plan_packages());
            for node in input.nodes.iter().filter(|node| node.machine() == machine) {
                let etcd_layer = planner.etcd_layer(node)?;
                let node_layer = planner.node_layer(node)?;
                if planner.has_disks {
                    let platform = planner.plan_platform(node, etcd_layer.as_ref())?;
                    add_disk(
                        planner.graph,
                        &node.name,
                        &platform.layers,
                        &platform.boot,
                        &node_layer,
                    );
                    let known = platforms.iter().position(|known| *known == platform);
                    let place = known.unwrap_or(platforms.len());
                    if known.is_none() {
                        platforms.push(platform);
                    }
                    platform_of.insert(node.name.clone(), place);
                }
                if input.formats.contains(&ImageFormat::Overlay) && node.member().is_some() {
                    add_overlay(planner.graph, &node.name, etcd_layer.as_ref(), &node_layer);
                }
                etcd_layer_of.extend(etcd_layer.map(|layer| (node.name.clone(), layer)));
            }
        }
        Ok(Self {
            graph,
            packages,
            epoch: input.epoch,
            platforms,
            platform_of,
            etcd_layer_of,
            root: Some(store_root(input)?),
        })
    }

    /// Plans only the base systems of a recipe's nodes, without the steps that depend on them.
    ///
    /// # Errors
    /// Fails if the recipe or the lock is unusable.
    pub fn base_systems_only<'a>(
        input: &PlanInput<'_>,
        nodes: &[&'a Node],
    ) -> Result<(StepGraph, Vec<SharedSystem<'a>>), PlanError> {
        let mut graph = StepGraph::default();
        let mut systems: Vec<SharedSystem<'a>> = Vec::new();
        for machine in input.recipe.machines() {
            let mut planner = Planner::new(input, machine, &mut graph)?;
            planner.plan_packages();
            let nodes = if planner.has_disks { nodes } else { &[] };
            for &node in nodes.iter().filter(|node| node.machine() == machine) {
                let base = planner.plan_base(node)?;
                let parts = content::plan_parts(
                    planner.graph,
                    input,
                    machine.arch,
                    &node.system.artifacts,
                )?;
                match systems.iter_mut().find(|system| system.base == base) {
                    Some(system) => {
                        system.nodes.push(node);
                        system.content.insert(node.name.clone(), parts);
                    }
                    None => systems.push(SharedSystem {
                        machine,
                        base,
                        nodes: vec![node],
                        content: [(node.name.clone(), parts)].into(),
                    }),
                }
            }
        }
        Ok((graph, systems))
    }

    pub fn find_platform(&self, node: &NodeName) -> Option<&PlatformSteps> {
        self.platforms.get(*self.platform_of.get(node)?)
    }

    /// Returns the steps whose results make up the disks and archives.
    pub fn goals(&self) -> BTreeSet<StepKey> {
        let boot_files = self.platforms.iter().map(|platform| platform.boot.key());
        self.platforms
            .iter()
            .flat_map(|platform| &platform.layers)
            .chain(self.etcd_layer_of.values())
            .map(PlannedLayer::key)
            .chain(boot_files)
            .cloned()
            .collect()
    }
}

/// Returns the build's store root. Its coverage is complete only if it builds all nodes in all of
/// the recipe's formats.
fn store_root(input: &PlanInput<'_>) -> Result<StoreRoot, PlanError> {
    let recipe = input.recipe;
    let has = |node: &Node| input.nodes.iter().any(|wanted| wanted.name == node.name);
    let formats: BTreeSet<ImageFormat> = recipe.image.formats.iter().copied().collect();
    let is_whole = recipe.nodes.iter().all(has) && formats.is_subset(input.formats);
    Ok(StoreRoot {
        owner: input.owner.clone(),
        state: Digest::of(&serde_json::to_vec(input.lock).map_err(PlanError::State)?),
        coverage: if is_whole {
            Coverage::Whole
        } else {
            Coverage::Part
        },
    })
}
