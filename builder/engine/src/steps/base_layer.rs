//! Writes the base system, without the kernel's modules, as a layer.

use super::compose::ComposeBase;
use super::squash::{LAYER, SquashSettings};
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind};
use crate::realise::StepError;
use crate::realise::packed_tree;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use imgbuild_base::Tree;
use imgbuild_system::{BaseSystem, check, outline};
use std::sync::Arc;

/// Output name of the packed outline, which also covers the modules layer.
const OUTLINE: &str = "outline";

#[derive(Debug)]
pub struct WriteBaseLayer {
    pub base: StepHandle<ComposeBase>,
    pub squash: SquashSettings,
}

impl Step for WriteBaseLayer {
    const KIND: StepKind = StepKind {
        name: "base-layer",
        version: 5,
        doing: ("writing the base layer", "writing the base layer for {}"),
        kept: ResultStorage::Store,
        is_shared: true,
    };

    fn describe(&self, facts: &mut StepFacts) {
        facts.inputs("base", [self.base.as_input()]);
        self.squash.describe(facts);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.step_result(step).map(drop)
    }
}

impl StoredStep for WriteBaseLayer {
    type Inputs = Arc<BaseSystem>;

    fn inputs(&self, run: &Realisation) -> Result<Arc<BaseSystem>, StepError> {
        run.base_system(&self.base)
    }

    fn make(&self, base: Arc<BaseSystem>, run: &Realisation) -> Result<StepProducts, StepError> {
        // Locking has reported those of the warnings that have a remedy.
        check::check_base(&base, self.base.work().arch)?;
        let layer = run.write_squashfs(&base.base_layer(), self.squash)?;
        let outline = run.store_parts(&[&packed_tree::encode(&outline(&base.tree))?])?;
        Ok(StepProducts::default()
            .with_object(LAYER, &layer)
            .with_object(OUTLINE, &outline))
    }
}

impl Realisation {
    pub(crate) fn read_outline(
        &self,
        step: &StepHandle<WriteBaseLayer>,
    ) -> Result<Tree, StepError> {
        let object = self.read_output(step, OUTLINE)?;
        Ok(packed_tree::decode(object.bytes())?)
    }
}
