//! The systems that a recipe would build, for showing and comparing them without the secret.
//!
//! Nothing here reads the cluster's secret, or decrypts a file. Node layers are composed from
//! [`stand_ins`], and may only be shown through [`MaskedLayer`], which also hides the secrets that a
//! recipe itself may contain.

mod masking;
pub mod revision;
mod stand_ins;

pub use masking::{HIDDEN, MaskedLayer};
pub use stand_ins::list_unreadable;

use crate::graph::StepView;
use crate::images::assembly::Assembly;
use crate::images::node_layer::NodeLayerError;
use crate::images::shared_disk::SharedDisk;
use crate::project::Project;
use crate::project::request::BuildRequest;
use crate::resources::ResourceOptions;
use crate::steps::squash::LAYER;
use imgbuild_base::{AnyError, Digest, Events, NodeName, Tree};
use imgbuild_recipe::resolved::Node;
use stand_ins::StandIns;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A recipe with stand-ins for its secrets.
#[derive(Debug)]
pub struct PreviewRequest {
    pub request: BuildRequest,
    stand_ins: StandIns,
}

impl PreviewRequest {
    /// Reads a recipe's files, except for those in `skipped`: see [`list_unreadable`].
    pub fn new(
        project: Project,
        skipped: &BTreeSet<String>,
        resources: &ResourceOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        let request = BuildRequest::without_secrets(project, resources, events)?;
        Self::with_stand_ins(request, skipped)
    }

    /// Like [`Self::new`], for a recipe that does not match its lock. See [`Preview::with_node_layers_of`].
    pub fn for_node_layers(
        project: Project,
        skipped: &BTreeSet<String>,
        resources: &ResourceOptions,
        events: Events,
    ) -> Result<Self, AnyError> {
        let lock = project.existing_lock()?;
        let request = BuildRequest::without_inputs(project, lock, resources, events)?;
        Self::with_stand_ins(request, skipped)
    }

    fn with_stand_ins(
        mut request: BuildRequest,
        skipped: &BTreeSet<String>,
    ) -> Result<Self, AnyError> {
        let stand_ins = StandIns::new(&request.project, skipped);
        let sources = stand_ins::read_sources(&request.project, skipped)?;
        stand_ins::replace_keys(&mut request.project.recipe);
        Ok(Self {
            request: request.with_sources(sources),
            stand_ins,
        })
    }

    /// Identifies the certificate of the owner's CA, if the recipe has one.
    pub fn own_authority(&self) -> Option<&str> {
        self.stand_ins.authority.as_deref()
    }

    /// Returns the types of the recipe's keys. Their stand-ins all have the same.
    pub fn key_kinds(&self) -> &BTreeSet<String> {
        &self.stand_ins.key_kinds
    }

    /// Returns the versions of a node's packages, etcd, downloads, programs and images, by name.
    pub fn list_inputs(&self, node: &Node) -> BTreeMap<String, String> {
        let lock = &self.request.lock;
        let packages = lock.debian(node.machine()).base_packages(&node.system.base);
        let packages = packages.unwrap_or_default().into_iter();
        let etcd = node
            .etcd_binaries()
            .and_then(|(source, _)| source.version());
        let is_own = |(label, _): &(String, String)| {
            let mut names = node
                .system
                .artifacts
                .iter()
                .map(|artifact| artifact.name.as_str());
            names.any(|name| label.split(' ').any(|word| word == name))
        };
        (packages.map(|package| (package.name.to_string(), package.version.to_string())))
            .chain(etcd.map(|version| ("etcd".to_owned(), version.to_string())))
            .chain(lock.content.versions().into_iter().filter(is_own))
            .collect()
    }

    /// Builds the shared layers that the store lacks.
    pub fn realise(&self) -> Result<Preview<'_>, AnyError> {
        let mut plan = self.request.plan()?;
        // The recipe may be a temporary copy.
        plan.root = None;
        Ok(Preview {
            assembly: Arc::new(Assembly::realise(&self.request, plan, None)?),
            source: self,
        })
    }
}

#[derive(Debug)]
pub struct Preview<'a> {
    source: &'a PreviewRequest,
    assembly: Arc<Assembly<'a>>,
}

impl<'a> Preview<'a> {
    /// Returns the node layers of `source`, on these shared layers. Only nodes of both recipes have one.
    pub fn with_node_layers_of(&self, source: &'a PreviewRequest) -> Self {
        Self {
            source,
            assembly: Arc::clone(&self.assembly),
        }
    }

    pub const fn source(&self) -> &PreviewRequest {
        self.source
    }

    pub fn shared_disk(&self, node: &Node) -> Result<&SharedDisk, AnyError> {
        Ok(self.assembly.shared_disk(&node.name)?)
    }

    /// Returns a node layer that changes whenever the real one does. It must not be shown.
    pub fn node_layer(&self, node: &Node) -> Result<Tree, AnyError> {
        let request = &self.source.request;
        let (project, stack) = (&request.project, &self.shared_disk(node)?.stack);
        let secret = stand_ins::secret(0);
        let composer =
            (self.source.stand_ins).composer(request, project, &secret, request.sources())?;
        match stack.node_layer(project, &composer, node, &|_| None) {
            // A template may parse a secret, and then fails on its stand-in.
            Err(NodeLayerError::Compose(_) | NodeLayerError::RejectedSecret(_))
                if composer.uses_secrets(node) =>
            {
                Ok(stack.masked_node_layer(project, &composer, node)?)
            }
            layer => Ok(layer?),
        }
    }

    /// Returns what may be shown of a node's layer and its public files.
    pub fn masked_layer(&self, node: &Node) -> Result<MaskedLayer, AnyError> {
        let stack = &self.shared_disk(node)?.stack;
        MaskedLayer::compose(&self.source.request, &self.source.stand_ins, stack, node)
    }
}

/// Returns the digests of each node's shared layers, lowest first, if the store has them all.
pub fn find_stored_layers(
    request: &BuildRequest,
) -> Result<BTreeMap<NodeName, Vec<Digest>>, AnyError> {
    let plan = request.plan()?;
    let find = |step: StepView<'_>| {
        let result = request.resources.store.result(step.key).ok()??;
        Some(result.outputs.get(LAYER)?.digest)
    };
    let nodes = plan.platform_of.iter().filter_map(|(node, &platform)| {
        let layers = plan.platforms[platform].layers.iter();
        let digests: Option<Vec<_>> = layers.map(|layer| find(layer.step.view())).collect();
        Some((node.clone(), digests?))
    });
    Ok(nodes.collect())
}
