//! Base systems that a lock's trial installation hands to a build in the same process.

use imgbuild_store::StepKey;
use imgbuild_system::BaseSystem;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Composed systems, by the key that a build plans for them. Clones share their content.
#[derive(Clone, Debug, Default)]
pub struct ComposedSystems(Arc<Mutex<BTreeMap<StepKey, Arc<BaseSystem>>>>);

impl ComposedSystems {
    pub(crate) fn insert(&self, key: StepKey, system: Arc<BaseSystem>) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(key, system);
    }

    /// Removes the system, so that its memory is freed when the build ends.
    pub(crate) fn take(&self, key: &StepKey) -> Option<Arc<BaseSystem>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.remove(key)
    }
}
