//! A recipe with stand-ins for its secrets.

use super::keys::RecipeKeys;
use super::private::PrivateSources;
use super::revision::RecipeState;
use super::stand_ins::{self, StandIns};
use crate::project::request::BuildRequest;
use crate::resources::ResourceOptions;
use imgbuild_base::{AnyError, Events, Tree};
use imgbuild_cluster::Composer;
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::Node;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug)]
pub struct PreviewOptions<'a> {
    /// The inputs that count as empty: see [`stand_ins::list_unreadable`].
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

#[derive(Debug)]
pub struct PreviewRequest {
    pub request: BuildRequest,
    pub keys: RecipeKeys,
    pub(super) stand_ins: StandIns,
    pub(super) private: PrivateSources,
}

impl PreviewRequest {
    pub fn new(mut state: RecipeState, options: PreviewOptions<'_>) -> Result<Self, AnyError> {
        state.project.skipped.clone_from(options.skipped);
        let (project, events) = (state.project.clone(), options.events.clone());
        let request = BuildRequest::without_secrets(project, options.resources, events)?;
        Self::with_stand_ins(request, &state, options)
    }

    /// Like [`Self::new`], for a recipe that does not match its lock. See
    /// [`Preview::with_node_layers_of`](super::Preview::with_node_layers_of).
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

    pub(super) fn composer<'a>(
        &'a self,
        secret: &'a ClusterSecret,
    ) -> Result<Composer<'a>, AnyError> {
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
}
