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
pub mod revision;
mod stand_ins;

pub use keys::RecipeKeys;
pub use masking::{HIDDEN, MaskedLayer};
pub use private::find_quoted_file;
pub use stand_ins::list_unreadable;

use crate::graph::StepView;
use crate::images::assembly::Assembly;
use crate::images::layout::LayerFile;
use crate::images::node_disk::NodeSystem;
use crate::images::node_layer::NodeLayerError;
use crate::images::shared_disk::SharedDisk;
use crate::project::request::BuildRequest;
use crate::resources::ResourceOptions;
use crate::steps::squash::LAYER;
use imgbuild_base::{AnyError, Digest, Events, NodeName, Tree};
use imgbuild_cluster::Composer;
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::Node;
use private::PrivateSources;
use revision::RecipeState;
use stand_ins::StandIns;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Copy, Debug)]
pub struct PreviewOptions<'a> {
    /// The inputs that count as empty: see [`list_unreadable`].
    pub skipped: &'a BTreeSet<String>,
    /// Those of the state that this one is compared with, if that exists already.
    pub other_keys: Option<&'a RecipeKeys>,
    pub resources: &'a ResourceOptions,
    pub events: &'a Events,
}

/// The made-up secret of all previews.
pub fn stand_in_secret() -> ClusterSecret {
    stand_ins::secret(0)
}

/// A recipe with stand-ins for its secrets.
#[derive(Debug)]
pub struct PreviewRequest {
    pub request: BuildRequest,
    pub keys: RecipeKeys,
    stand_ins: StandIns,
    private: PrivateSources,
}

impl PreviewRequest {
    pub fn new(mut state: RecipeState, options: PreviewOptions<'_>) -> Result<Self, AnyError> {
        state.project.skipped.clone_from(options.skipped);
        let (project, events) = (state.project.clone(), options.events.clone());
        let request = BuildRequest::without_secrets(project, options.resources, events)?;
        Self::with_stand_ins(request, &state, options)
    }

    /// Like [`Self::new`], for a recipe that does not match its lock. See [`Preview::with_node_layers_of`].
    pub fn for_node_layers(
        mut state: RecipeState,
        options: PreviewOptions<'_>,
    ) -> Result<Self, AnyError> {
        state.project.skipped.clone_from(options.skipped);
        let (project, events) = (state.project.clone(), options.events.clone());
        let lock = project.existing_lock()?;
        let request = BuildRequest::without_inputs(project, lock, options.resources, events)?;
        Self::with_stand_ins(request, &state, options)
    }

    fn with_stand_ins(
        mut request: BuildRequest,
        state: &RecipeState,
        options: PreviewOptions<'_>,
    ) -> Result<Self, AnyError> {
        let (sources, private) = stand_ins::read_sources(state)?;
        let keys = RecipeKeys::of(&request.project, &request.lock)?;
        keys.replace(&mut request.project.recipe, options.other_keys);
        Ok(Self {
            stand_ins: StandIns::new(&request.project),
            request: request.with_sources(sources),
            keys,
            private,
        })
    }

    fn composer<'a>(&'a self, secret: &'a ClusterSecret) -> Result<Composer<'a>, AnyError> {
        let request = &self.request;
        (self.stand_ins).composer(request, &request.project, secret, request.sources())
    }

    /// Returns an admin bundle that changes whenever the real one does. It must not be shown.
    pub fn admin_bundle(&self) -> Result<Tree, AnyError> {
        let secret = stand_in_secret();
        let composer = self.composer(&secret)?;
        // A template may parse a secret, and then fails on its stand-in.
        let bundle = composer.admin_bundle();
        Ok(bundle.or_else(|_| composer.masked_admin_bundle())?)
    }

    pub fn masked_admin_bundle(&self) -> Result<MaskedLayer<'_>, AnyError> {
        MaskedLayer::of_admin_bundle(self)
    }

    /// Hides the values from private parts of the recipe in a sentence.
    pub fn redact(&self, sentence: &str) -> String {
        self.private.redact(sentence)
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
