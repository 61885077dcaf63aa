//! The systems that a recipe would build, for showing and comparing them without the secret.
//!
//! Nothing here reads the cluster's secret, or decrypts a file. Node layers are composed from
//! [`stand_ins`], and may only be shown through [`MaskedLayer`], which also hides the secrets that a
//! recipe itself may contain.

mod export;
mod git;
pub mod history;
mod keys;
mod masking;
mod private;
mod request;
pub mod revision;
mod stand_ins;

pub use keys::RecipeKeys;
pub use masking::MaskedLayer;
pub use private::HIDDEN;
pub use private::find_quoted_file;
pub use request::{PreviewOptions, PreviewRequest, stand_in_secret};
pub use stand_ins::list_unreadable;

use crate::graph::StepView;
use crate::images::assembly::Assembly;
use crate::images::layout::LayerFile;
use crate::images::node_disk::NodeSystem;
use crate::images::node_layer::NodeLayerError;
use crate::images::shared_disk::SharedDisk;
use crate::project::request::BuildRequest;
use crate::steps::squash::LAYER;
use imgbuild_base::{AnyError, Digest, NodeName, Tree};
use imgbuild_recipe::resolved::Node;
use std::collections::BTreeMap;
use std::sync::Arc;

impl PreviewRequest {
    pub fn masked_admin_bundle(&self) -> Result<MaskedLayer<'_>, AnyError> {
        MaskedLayer::of_admin_bundle(self)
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

    /// Returns a system that changes whenever the real one does. It must not be shown, and its node layer is not
    /// packed.
    pub fn system(&self, node: &Node) -> Result<NodeSystem, AnyError> {
        let own = self.node_layer(node)?;
        let layer = LayerFile::for_node(String::new(), own.digest().as_bytes().to_vec());
        Ok(NodeSystem::new(node, self.shared_disk(node)?, own, layer)?)
    }

    fn node_layer(&self, node: &Node) -> Result<Tree, AnyError> {
        let (project, stack) = (&self.source.request.project, &self.shared_disk(node)?.stack);
        let secret = stand_in_secret();
        let composer = self.source.composer(&secret)?;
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
    pub fn masked_layer(&self, node: &Node) -> Result<MaskedLayer<'a>, AnyError> {
        MaskedLayer::of_node(self.source, &self.shared_disk(node)?.stack, node)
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
