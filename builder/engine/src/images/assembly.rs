//! Assembles the shared layers, and combines them with each node layer into disks, before any
//! output is written.
//!
//! Shared content lives in the store and is read when a disk is assembled. [`Assembly::realise`]
//! and [`Assembly::shared_disks`] work without the cluster secret.

use crate::graph::{StepCount, StepName};
use crate::images::layout::LayerFile;
use crate::images::node_disk::NodeDisk;
use crate::images::shared_disk::SharedDisk;
use crate::images::shared_layer::SharedLayer;
use crate::plan::BuildPlan;
use crate::project::last_keys::check_output;
use crate::project::request::BuildRequest;
use crate::realise::timing::run_timed;
use crate::realise::{Realisation, StepError};
use crate::steps::node;
use imgbuild_base::{AnyError, Arch, Failure, NodeName};
use imgbuild_cluster::Composer;
use imgbuild_pki::{BootKeys, ClusterSecret};
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// All content shared between nodes, built and available in the store.
#[derive(Debug)]
pub struct Assembly<'a> {
    request: &'a BuildRequest,
    plan: BuildPlan,
    run: Arc<Realisation>,
    /// In the same order as the plan's platforms.
    shared: Vec<Arc<SharedDisk>>,
    /// Each node's etcd layer.
    etcd: BTreeMap<NodeName, SharedLayer>,
    boot_keys: Option<Arc<BootKeys>>,
    steps: StepCount,
}

impl<'a> Assembly<'a> {
    /// Runs the planned steps that are missing from the store and protects the results from garbage
    /// collection. `boot_keys` sign the disks; nothing in the store depends on them.
    ///
    /// # Errors
    /// Returns the error of the first step that fails.
    pub fn realise(
        request: &'a BuildRequest,
        plan: BuildPlan,
        boot_keys: Option<Arc<BootKeys>>,
    ) -> Result<Self, StepError> {
        let run = Arc::new(Realisation::new(&request.resources, &request.events));
        let project = &request.project;
        let steps = run
            .realise(&plan.graph, &plan.goals())
            .map_err(|error| project.underline_step(error))?;
        if let Some(root) = &plan.root {
            run.protect_from_gc(&plan.graph, root)?;
        }
        let mut etcd = BTreeMap::new();
        for node in &project.recipe.nodes {
            if let Some(layer) = plan.etcd_layer_of.get(&node.name) {
                etcd.insert(
                    node.name.clone(),
                    run.shared_layer(node.machine().arch, layer)?,
                );
            }
        }
        let shared = plan
            .platforms
            .iter()
            .enumerate()
            .map(|platform| SharedDisk::new(project, &plan, platform, &run, boot_keys.clone()))
            .map(|disk| disk.map(Arc::new));
        Ok(Self {
            shared: shared.collect::<Result<_, _>>()?,
            request,
            plan,
            run,
            etcd,
            boot_keys,
            steps,
        })
    }

    pub const fn request(&self) -> &'a BuildRequest {
        self.request
    }

    /// Fails if a Raspberry Pi's firmware would skip an overlay or a parameter in a node's config.txt.
    /// That is a [hazard](crate::project::hazards), which shows only with the kernel's device trees.
    pub fn check_config_lines(&self) -> Result<(), AnyError> {
        for node in self.request.nodes() {
            let lines = &node.system.config_txt;
            if lines.iter().any(|line| line.key().starts_with("dt")) {
                let boot = &self.shared_disk(&node.name)?.content()?.boot;
                imgbuild_system::boot::check_config_lines(boot, lines).map_err(|error| {
                    Failure::Recipe.error(error).hint(
                        "remove that line, or write an overlay for Debian's device trees: see \"config.txt\" in docs/cards.md",
                    )
                })?;
            }
        }
        Ok(())
    }

    pub fn boot_keys(&self) -> Option<&BootKeys> {
        self.boot_keys.as_deref()
    }

    pub const fn plan(&self) -> &BuildPlan {
        &self.plan
    }

    /// Returns the number of steps run and reused.
    pub const fn steps(&self) -> StepCount {
        self.steps
    }

    /// Returns the shared part of the nodes' disks, one per platform.
    pub fn shared_disks(&self) -> &[Arc<SharedDisk>] {
        &self.shared
    }

    /// Groups node names by a description of the Raspberry Pi models that their disks boot on.
    pub(crate) fn nodes_by_boards(&self) -> BTreeMap<String, Vec<NodeName>> {
        let mut nodes: BTreeMap<String, Vec<NodeName>> = BTreeMap::new();
        for disk in &self.shared {
            if let Some(boards) = &disk.boards {
                nodes
                    .entry(boards.clone())
                    .or_default()
                    .extend_from_slice(&disk.nodes);
            }
        }
        nodes
    }

    /// Returns the distinct layers on these disks, by name.
    pub fn disk_layers(&self) -> BTreeMap<&str, &SharedLayer> {
        self.shared
            .iter()
            .flat_map(|disk| &disk.layers)
            .map(|layer| (layer.name.as_str(), layer))
            .collect()
    }

    /// Like [`Self::disk_layers`], for the disks of one architecture.
    pub fn disk_layers_of(&self, arch: Arch) -> impl Iterator<Item = &SharedLayer> {
        self.disk_layers()
            .into_values()
            .filter(move |layer| layer.arch == arch)
    }

    /// Returns a node's etcd layer.
    ///
    /// # Errors
    /// Fails if the node is not part of this build.
    pub(crate) fn etcd_layer(&self, node: &NodeName) -> Result<&SharedLayer, StepError> {
        let found = self.etcd.get(node);
        found.ok_or_else(|| StepError::NotPlanned { node: node.clone() })
    }

    /// Returns the name and digest of every shared layer, lowest first.
    pub(crate) fn list_layers(&self) -> Vec<(String, String)> {
        self.disk_layers()
            .into_values()
            .chain(self.etcd.values())
            .map(|layer| (layer.name.clone(), layer.digest.to_string()))
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect()
    }

    /// Reads a layer, rebuilding it if it is corrupt.
    ///
    /// # Errors
    /// Fails if the rebuild fails or produces a different layer.
    pub fn read_layer(&self, layer: &SharedLayer) -> Result<LayerFile, StepError> {
        self.run.read_layer(layer)
    }

    /// Assembles the disks of the selected nodes.
    ///
    /// # Errors
    /// Fails if a node layer cannot be built.
    pub fn node_disks(
        &self,
        composer: &Composer<'_>,
        secret: &ClusterSecret,
    ) -> Result<Vec<NodeDisk<'a>>, AnyError> {
        check_output(self.request, composer)?;
        let project = &self.request.project;
        self.request
            .nodes()
            .into_par_iter()
            .map(|node| {
                let step = StepName::new(node::NODE_LAYER, node.name.as_str());
                let make = || {
                    let shared = self.shared_disk(&node.name)?;
                    NodeDisk::new(project, node, shared, composer, secret)
                };
                run_timed(&self.request.events, &step, make).map_err(|error| {
                    let doing = format!("the layer of {}", node.name);
                    AnyError::from(error).while_doing(doing)
                })
            })
            .collect()
    }

    pub(crate) fn shared_disk(&self, node: &NodeName) -> Result<&Arc<SharedDisk>, StepError> {
        let place = self.plan.platform_of.get(node).copied();
        place
            .and_then(|place| self.shared.get(place))
            .ok_or_else(|| StepError::NotPlanned { node: node.clone() })
    }
}
