//! The list of shared layers.
//!
//! To add a layer, write a step whose result has the object [`LAYER`], give it a [`LayerName`], and add
//! it to the list in `Planner::plan_platform`. Images, signing, releases and `deploy` only see that
//! list.

use crate::graph::{Step, StepHandle, StepInput, StepView};
use crate::realise::StepError;
use crate::realise::realisation::{Realisation, StoredStep};
use crate::steps::squash::LAYER;
use imgbuild_base::{Arch, Digest};
use imgbuild_formats::boot_partition::{
    ARTIFACT_LAYER_PREFIX, BASE_LAYER, ETCD_LAYER, MODULES_LAYER, PUBLIC_FILES_LAYER,
};
use imgbuild_recipe::resolved::Artifact;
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
    /// Above the artifacts, whose files it may replace.
    pub const PUBLIC_FILES: Self = Self::builtin(PUBLIC_FILES_LAYER, "public files");

    /// Names a layer after its first artifact. Names contain no dot, so no prefix starts with
    /// another, and file names sort like their prefixes.
    pub(crate) fn for_artifacts(artifacts: &[&Artifact]) -> Self {
        let prefix =
            |one: &&Artifact| format!("{ARTIFACT_LAYER_PREFIX}{}.{}", one.name, one.source.kind());
        let label = |one: &&Artifact| format!("{} {}", one.source.kind(), one.name);
        Self {
            prefix: artifacts.first().map_or_default(prefix).into(),
            label: artifacts
                .iter()
                .map(label)
                .collect::<Vec<_>>()
                .join(", ")
                .into(),
        }
    }

    /// Returns the subject of the layer's step, such as `coredns`.
    pub(crate) fn subject(&self) -> &str {
        let name = self.prefix.split_once('-').map_or("", |(_, name)| name);
        name.split('.').next().unwrap_or(name)
    }

    pub fn matches_file(&self, file_name: &str) -> bool {
        let rest = file_name.strip_prefix(&*self.prefix);
        rest.is_some_and(|rest| rest.starts_with('-'))
    }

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

    pub(crate) fn as_input(&self) -> StepInput {
        let step = self.step.view();
        StepInput {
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
        run.output_digest(self, LAYER)
    }

    fn read(&self, run: &Realisation) -> Result<VerifiedObject, StepError> {
        run.read_output(self, LAYER)
    }
}
