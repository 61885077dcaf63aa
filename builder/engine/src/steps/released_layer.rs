//! Provides the files of a released layer whose local sources are not available.

use super::content_layer::LayerSource;
use crate::graph::StepFacts;
use crate::realise::StepError;
use crate::realise::realisation::Realisation;
use imgbuild_base::{Body, Tree};
use imgbuild_formats::squashfs::{self, ReadLimits};

#[derive(Debug)]
pub(crate) struct ReleasedLayer(pub(crate) Body);

impl LayerSource for ReleasedLayer {
    fn describe(&self, facts: &mut StepFacts) {
        facts.digest("released", self.0.digest());
    }

    fn files(&self, _: &Realisation) -> Result<Tree, StepError> {
        Ok(squashfs::read_with(self.0.bytes(), &ReadLimits::GENEROUS)?)
    }
}
