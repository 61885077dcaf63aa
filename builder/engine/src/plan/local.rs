//! The inputs of content layers that come from next to the recipe.

use imgbuild_base::{Body, NodeName};
use imgbuild_cluster::PublicFiles;
use imgbuild_golang::LocalModule;
use imgbuild_recipe::values::{ModuleDirectory, SourcePath};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The layers of a release's images: by node, and then by file name.
pub type ReleasedLayers = BTreeMap<NodeName, BTreeMap<String, Body>>;

#[derive(Clone, Debug, Default)]
pub struct LocalContent {
    pub(crate) go_modules: BTreeMap<ModuleDirectory, Arc<LocalModule>>,
    pub(crate) public: BTreeMap<NodeName, Arc<PublicFiles>>,
    /// Set when a release is rebuilt. It has no local files, so its layers stand in for them.
    pub(crate) released: Option<ReleasedLayers>,
    /// The archives of container images.
    pub(crate) images: BTreeMap<SourcePath, Body>,
}

impl LocalContent {
    pub(crate) fn from_release(layers: ReleasedLayers) -> Self {
        Self {
            released: Some(layers),
            ..Self::default()
        }
    }
}
