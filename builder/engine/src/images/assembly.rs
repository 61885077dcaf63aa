//! What a build puts together before it writes anything: the layers that nodes share, and the disks
//! that these and each node's own layer make.
//!
//! What is shared is in the store, and is read when a disk is put together. What needs no secret
//! ([`Assembly::realise`], [`Assembly::shared_disks`]) asks for none.

use crate::graph::StepName;
use crate::images::layout::LayerFile;
use crate::images::node_disk::NodeDisk;
use crate::images::shared_disk::SharedDisk;
use crate::plan::Plan;
use crate::project::request::Request;
use crate::realise::timing::timed;
use crate::realise::{Realisation, SharedLayer, StepCount, StepError};
use crate::steps::node;
use imgbuild_base::{AnyError, NodeName};
use imgbuild_cluster::Composer;
use imgbuild_pki::{BootKeys, ClusterSecret};
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// All that nodes share, made and in the store.
#[derive(Debug)]
pub struct Assembly<'a> {
    request: &'a Request,
    plan: Plan,
    run: Arc<Realisation>,
    /// In the order of the plan's platforms.
    shared: Vec<Arc<SharedDisk>>,
    /// The layer with etcd's programs that a node has.
    etcd: BTreeMap<NodeName, SharedLayer>,
    boot_keys: Option<Arc<BootKeys>>,
    steps: StepCount,
}

impl<'a> Assembly<'a> {
    /// Makes what the plan asks for and the store does not have, and has the store keep it. `boot_keys`
    /// sign the disks; nothing in the store depends on them.
    ///
    /// # Errors
    /// The first step that fails.
    pub fn realise(
        request: &'a Request,
        plan: Plan,
        boot_keys: Option<Arc<BootKeys>>,
    ) -> Result<Self, StepError> {
        let run = Arc::new(Realisation::new(&request.resources, &request.events));
        let steps = run.realise(&plan.graph, &plan.goals())?;
        run.protect(&plan.graph, &plan.root)?;
        let mut etcd = BTreeMap::new();
        for (node, layer) in &plan.etcd_layer_of {
            etcd.insert(node.clone(), run.shared_layer(plan.arch, layer)?);
        }
        let recipe = &request.project.recipe;
        let platforms = plan.platforms.iter().enumerate();
        let shared = platforms
            .map(|platform| SharedDisk::new(recipe, &plan, platform, &run, boot_keys.clone()));
        let shared = shared.map(|disk| disk.map(Arc::new));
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

    pub const fn request(&self) -> &'a Request {
        self.request
    }

    pub fn boot_keys(&self) -> Option<&BootKeys> {
        self.boot_keys.as_deref()
    }

    /// The steps that led here.
    pub const fn plan(&self) -> &Plan {
        &self.plan
    }

    /// How many steps were done, and how many found.
    pub const fn steps(&self) -> StepCount {
        self.steps
    }

    /// What nodes' disks have in common, one for each platform.
    pub fn shared_disks(&self) -> &[Arc<SharedDisk>] {
        &self.shared
    }

    /// The nodes by the Raspberry Pi models that their disks boot, in words.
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

    /// The layers on these disks by name, each once.
    pub fn disk_layers(&self) -> BTreeMap<&str, &SharedLayer> {
        let layers = self.shared.iter().flat_map(|disk| &disk.layers);
        layers.map(|layer| (layer.name.as_str(), layer)).collect()
    }

    /// The layer with etcd's programs that a node has.
    ///
    /// # Errors
    /// When the build does not cover the node.
    pub(crate) fn etcd_layer(&self, node: &NodeName) -> Result<&SharedLayer, StepError> {
        let found = self.etcd.get(node);
        found.ok_or_else(|| StepError::NotPlanned { node: node.clone() })
    }

    /// Every shared layer by its name, with its digest; lowest first.
    pub(crate) fn list_layers(&self) -> Vec<(String, String)> {
        let all = self.disk_layers().into_values().chain(self.etcd.values());
        let named = all.map(|layer| (layer.name.clone(), layer.digest.to_string()));
        named.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Reads a layer. One that is damaged is made again.
    ///
    /// # Errors
    /// When that fails, or gives another layer.
    pub fn read(&self, layer: &SharedLayer) -> Result<LayerFile, StepError> {
        self.run.layer(layer)
    }

    /// The disks of the nodes wanted.
    ///
    /// # Errors
    /// When a node's layer cannot be made.
    pub fn node_disks(
        &self,
        composer: &Composer<'_>,
        secret: &ClusterSecret,
    ) -> Result<Vec<NodeDisk<'a>>, AnyError> {
        let (project, epoch) = (&self.request.project, self.plan.epoch);
        let nodes = self.request.nodes().into_par_iter();
        nodes
            .map(|node| {
                let step = StepName::new(node::NODE_LAYER, node.name.as_str());
                let make = || {
                    let shared = self.shared_disk(&node.name)?;
                    NodeDisk::new(project, node, shared, composer, secret, epoch)
                };
                timed(&self.request.events, &step, make).map_err(|error| {
                    let doing = format!("the layer of {}", node.name);
                    AnyError::from(error).while_doing(doing)
                })
            })
            .collect()
    }

    fn shared_disk(&self, node: &NodeName) -> Result<&Arc<SharedDisk>, StepError> {
        let place = self.plan.platform_of.get(node).copied();
        let disk = place.and_then(|place| self.shared.get(place));
        disk.ok_or_else(|| StepError::NotPlanned { node: node.clone() })
    }
}
