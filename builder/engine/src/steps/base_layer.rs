//! Writes the base system, without the kernel's modules, as a layer.

use super::compose::ComposeBase;
use super::squash::{LAYER, Squash};
use crate::graph::{Facts, Kind, ResultStorage, Step, StepHandle};
use crate::realise::StepError;
use crate::realise::packed_tree;
use crate::realise::realisation::{Products, Realisation, StoredStep};
use imgbuild_base::Tree;
use imgbuild_system::{BaseSystem, check, outline};
use std::sync::Arc;

/// Output name of the packed outline, which also covers the modules layer.
const OUTLINE: &str = "outline";

#[derive(Debug)]
pub struct WriteBaseLayer {
    pub base: StepHandle<ComposeBase>,
    pub squash: Squash,
}

impl Step for WriteBaseLayer {
    const KIND: Kind = Kind {
        name: "base-layer",
        // 2: an outline replaces two IDs. 3: blocks have checksums. 4: checksums moved to where
        // Linux reads them. 5: kernel modules are excluded.
        version: 5,
        doing: ("writing the base layer", "writing the base layer for {}"),
        kept: ResultStorage::Store,
        is_shared: true,
    };

    fn describe(&self, facts: &mut Facts) {
        facts.inputs("base", [self.base.input()]);
        self.squash.describe(facts);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.result(step).map(drop)
    }
}

impl StoredStep for WriteBaseLayer {
    type Inputs = Arc<BaseSystem>;

    fn inputs(&self, run: &Realisation) -> Result<Arc<BaseSystem>, StepError> {
        run.base(&self.base)
    }

    fn make(&self, base: Arc<BaseSystem>, run: &Realisation) -> Result<Products, StepError> {
        for warning in check::check(&base.tree, self.base.work().arch)? {
            run.events
                .warn(format!("{warning}, which is missing from the image"));
        }
        let layer = run.squash(&base.base_layer(), self.squash)?;
        let outline = run.put(&[&packed_tree::encode(&outline(&base.tree))?])?;
        Ok(Products::default()
            .object(LAYER, &layer)
            .object(OUTLINE, &outline))
    }
}

impl Realisation {
    pub(crate) fn outline(&self, step: &StepHandle<WriteBaseLayer>) -> Result<Tree, StepError> {
        let object = self.object(step, OUTLINE)?;
        Ok(packed_tree::decode(object.bytes())?)
    }
}
