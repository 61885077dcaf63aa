//! Writes the kernel's modules as a layer.

use super::compose::ComposeBase;
use super::squash::{LAYER, SquashSettings};
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind};
use crate::realise::StepError;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use imgbuild_system::BaseSystem;
use std::sync::Arc;

/// Reruns whenever the base system changes, because any package may ship or need modules. The
/// output changes only if the kernel or the module selection does.
#[derive(Debug)]
pub struct WriteModulesLayer {
    pub base: StepHandle<ComposeBase>,
    pub squash: SquashSettings,
}

impl Step for WriteModulesLayer {
    const KIND: StepKind = StepKind {
        name: "modules-layer",
        version: 1,
        doing: (
            "writing the modules layer",
            "writing the modules layer for {}",
        ),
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

impl StoredStep for WriteModulesLayer {
    type Inputs = Arc<BaseSystem>;

    fn inputs(&self, run: &Realisation) -> Result<Arc<BaseSystem>, StepError> {
        run.base_system(&self.base)
    }

    fn make(&self, base: Arc<BaseSystem>, run: &Realisation) -> Result<StepProducts, StepError> {
        let tree = base.modules_layer(self.squash.epoch.unwrap_or(base.kernel.time));
        let layer = run.write_squashfs(&tree, self.squash)?;
        Ok(StepProducts::default().with_object(LAYER, &layer))
    }
}
