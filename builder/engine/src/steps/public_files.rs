//! Provides the files and units with `public = true` for their layer.

use super::base_layer::WriteBaseLayer;
use super::content_layer::{LayerSource, MTIME};
use crate::graph::{StepFacts, StepHandle};
use crate::realise::StepError;
use crate::realise::realisation::Realisation;
use imgbuild_base::Tree;
use imgbuild_cluster::{LowerLayers, PublicFiles};
use std::sync::Arc;

/// Increase this if the same sections would now give different files.
const VERSION: u32 = 1;

#[derive(Debug)]
pub(crate) struct PublicSections {
    pub(crate) files: Arc<PublicFiles>,
    /// The same as the layer's, which describes it.
    pub(crate) base: StepHandle<WriteBaseLayer>,
}

impl LayerSource for PublicSections {
    fn describe(&self, facts: &mut StepFacts) {
        facts
            .text("version", VERSION)
            .digest("files", self.files.digest());
    }

    fn files(&self, run: &Realisation) -> Result<Tree, StepError> {
        let base = LowerLayers::new(run.read_outline(&self.base)?)?;
        self.files
            .build_tree(&base, MTIME)
            .map_err(StepError::Public)
    }
}
