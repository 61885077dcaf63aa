//! Access to the shared layers in the store, and to the packages in them.

use crate::images::layout::LayerFile;
use crate::plan::BuildPlan;
use crate::realise::{Realisation, StepError};
use crate::resources::Resources;
use crate::steps::layer::PlannedLayer;
use imgbuild_base::{Arch, Body, Digest, Events};
use imgbuild_debian::deb::UnpackedDeb;
use imgbuild_debian::lock::LockedPackage;
use std::sync::Arc;

/// A layer in the store.
#[derive(Clone, Debug)]
pub struct SharedLayer {
    /// File name under `layers/` on the boot partition.
    pub name: String,
    pub digest: Digest,
    pub(super) arch: Arch,
    planned: PlannedLayer,
}

impl SharedLayer {
    /// Returns the name used in messages.
    pub fn label(&self) -> &str {
        self.planned.name.label()
    }
}

impl Realisation {
    /// Reads a layer, rebuilding it if it is corrupt.
    pub(crate) fn read_layer(&self, layer: &SharedLayer) -> Result<LayerFile, StepError> {
        let object = layer.planned.step.read(self)?;
        if object.digest() != layer.digest {
            let step = layer.planned.step.view().name.to_string();
            return Err(StepError::Changed { step });
        }
        Ok(LayerFile {
            name: layer.name.clone(),
            label: layer.label().to_owned(),
            body: Body::known(object.bytes().clone(), object.digest()),
        })
    }

    /// Looks up a layer in the store, without reading it.
    pub(crate) fn shared_layer(
        &self,
        arch: Arch,
        planned: &PlannedLayer,
    ) -> Result<SharedLayer, StepError> {
        let digest = planned.step.digest(self)?;
        Ok(SharedLayer {
            name: planned.name.file_name(arch, digest),
            digest,
            arch,
            planned: planned.clone(),
        })
    }
}

/// Fetches and unpacks a plan's packages for one architecture.
///
/// # Errors
/// Returns the error of the first step that fails.
pub fn unpack_packages(
    plan: &BuildPlan,
    arch: Arch,
    resources: &Resources,
    events: &Events,
) -> Result<Vec<(LockedPackage, Arc<UnpackedDeb>)>, StepError> {
    let run = Realisation::new(resources, events);
    let machines = plan
        .packages
        .iter()
        .filter(|(machine, _)| machine.arch == arch);
    let steps = machines.flat_map(|(_, steps)| steps);
    let goals = steps.clone().map(|step| step.key().clone());
    run.realise(&plan.graph, &goals.collect())?;
    steps
        .map(|step| {
            let locked = step.work().package.work().package.clone();
            Ok((locked, run.read_package(step)?))
        })
        .collect()
}
