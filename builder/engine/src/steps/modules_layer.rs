//! Writes the kernel's modules as a layer.

use super::compose::ComposeBase;
use super::squash::{LAYER, Squash};
use crate::graph::{Facts, Kind, ResultStorage, Step, StepHandle};
use crate::realise::StepError;
use crate::realise::realisation::{Products, Realisation, StoredStep};
use imgbuild_system::BaseSystem;
use std::sync::Arc;

/// Reruns whenever the base system changes, because any package may ship or need modules. The
/// output changes only if the kernel or the module selection does.
#[derive(Debug)]
pub struct WriteModulesLayer {
    pub base: StepHandle<ComposeBase>,
    pub squash: Squash,
}

impl Step for WriteModulesLayer {
    const KIND: Kind = Kind {
        name: "modules-layer",
        version: 1,
        doing: (
            "writing the modules layer",
            "writing the modules layer for {}",
        ),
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

impl StoredStep for WriteModulesLayer {
    type Inputs = Arc<BaseSystem>;

    fn inputs(&self, run: &Realisation) -> Result<Arc<BaseSystem>, StepError> {
        run.base(&self.base)
    }

    fn make(&self, base: Arc<BaseSystem>, run: &Realisation) -> Result<Products, StepError> {
        let tree = base.modules_layer(self.squash.epoch.unwrap_or(base.kernel.time));
        let layer = run.squash(&tree, self.squash)?;
        Ok(Products::default().object(LAYER, &layer))
    }
}
