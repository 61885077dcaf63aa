//! The list of shared layers.
//!
//! To add a layer, write a step whose result has the object [`LAYER`], give it a [`LayerName`], and add
//! it to the list in `Planner::platform`. Images, signing, releases and `deploy` only see that list.

use crate::graph::{Input, Step, StepHandle, StepView};
use crate::realise::StepError;
use crate::realise::realisation::{Realisation, StoredStep};
use crate::steps::squash::LAYER;
use imgbuild_base::{Arch, Digest};
use imgbuild_formats::boot_partition::{BASE_LAYER, ETCD_LAYER, MODULES_LAYER};
use imgbuild_store::{StepKey, VerifiedObject};
use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

/// Identifies a shared layer across builds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LayerName {
    /// File name prefix. A newly flashed node stacks its layers in name order, so this must sort
    /// after `00-base` and before `20-`, the prefix of node layers.
    prefix: Cow<'static, str>,
    label: Cow<'static, str>,
}

impl LayerName {
    /// Must be the lowest layer, because the initramfs of a signed or encrypted node runs programs
    /// from it.
    pub const BASE: Self = Self::builtin(BASE_LAYER, "operating system");
    pub const MODULES: Self = Self::builtin(MODULES_LAYER, "kernel modules");
    pub const ETCD: Self = Self::builtin(ETCD_LAYER, "etcd");

    const fn builtin(prefix: &'static str, label: &'static str) -> Self {
        Self {
            prefix: Cow::Borrowed(prefix),
            label: Cow::Borrowed(label),
        }
    }

    /// Returns the name used in messages and on the release page.
    pub fn label(&self) -> &str {
        &self.label
    }

    pub(crate) fn file_name(&self, arch: Arch, digest: Digest) -> String {
        format!("{}-{arch}-{}.squashfs", self.prefix, digest.short())
    }
}

/// A shared layer and the step that writes it.
#[derive(Clone, Debug)]
pub struct PlannedLayer {
    pub name: LayerName,
    pub(crate) step: Arc<dyn LayerStep>,
}

impl PlannedLayer {
    pub(crate) fn new<S: Step + StoredStep>(name: LayerName, step: StepHandle<S>) -> Self {
        Self {
            name,
            step: Arc::new(step),
        }
    }

    pub fn key(&self) -> &StepKey {
        self.step.view().key
    }

    pub(crate) fn input(&self) -> Input {
        let step = self.step.view();
        Input {
            name: step.name.clone(),
            key: step.key.clone(),
        }
    }
}

impl PartialEq for PlannedLayer {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name && self.key() == other.key()
    }
}

impl Eq for PlannedLayer {}

/// A step that writes a layer, with its type erased.
pub(crate) trait LayerStep: Debug + Send + Sync {
    fn view(&self) -> StepView<'_>;

    /// Returns the layer's digest without reading the layer.
    fn digest(&self, run: &Realisation) -> Result<Digest, StepError>;

    fn read(&self, run: &Realisation) -> Result<VerifiedObject, StepError>;
}

impl<S: Step + StoredStep> LayerStep for StepHandle<S> {
    fn view(&self) -> StepView<'_> {
        Self::view(self)
    }

    fn digest(&self, run: &Realisation) -> Result<Digest, StepError> {
        run.digest(self, LAYER)
    }

    fn read(&self, run: &Realisation) -> Result<VerifiedObject, StepError> {
        run.object(self, LAYER)
    }
}
