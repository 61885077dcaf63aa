//! The layers that nodes share, in the store.

use super::error::StepError;
use super::realisation::Realisation;
use crate::images::layout::LayerFile;
use crate::plan::{Plan, StepHandle};
use crate::resources::Resources;
use crate::steps::base_layer::WriteBaseLayer;
use crate::steps::etcd_layer::WriteEtcdLayer;
use crate::steps::squash::LAYER;
use imgbuild_base::{Arch, Body, Digest, Events};
use imgbuild_debian::deb::UnpackedDeb;
use imgbuild_debian::lock::LockedPackage;
use std::sync::Arc;

/// A layer in the store.
#[derive(Clone, Debug)]
pub struct SharedLayer {
    /// Its file's name below `layers/` on a boot partition.
    pub name: String,
    pub digest: Digest,
    step: LayerStep,
}

/// The step that writes a layer.
#[derive(Clone, Debug)]
enum LayerStep {
    Base(StepHandle<WriteBaseLayer>),
    Etcd(StepHandle<WriteEtcdLayer>),
}

impl Realisation {
    /// Reads a layer. One that is damaged is made again.
    pub(crate) fn layer(&self, layer: &SharedLayer) -> Result<LayerFile, StepError> {
        let (object, name) = match &layer.step {
            LayerStep::Base(step) => (self.object(step, LAYER)?, step.name()),
            LayerStep::Etcd(step) => (self.object(step, LAYER)?, step.name()),
        };
        if object.digest() != layer.digest {
            let step = name.to_string();
            return Err(StepError::Changed { step });
        }
        Ok(LayerFile {
            name: layer.name.clone(),
            body: Body::known(object.bytes().clone(), object.digest()),
        })
    }

    pub(crate) fn base_layer(
        &self,
        arch: Arch,
        step: &StepHandle<WriteBaseLayer>,
    ) -> Result<SharedLayer, StepError> {
        let digest = self.digest(step, LAYER)?;
        Ok(SharedLayer {
            name: format!("00-base-{arch}-{}.squashfs", digest.short()),
            digest,
            step: LayerStep::Base(step.clone()),
        })
    }

    pub(crate) fn etcd_layer(
        &self,
        arch: Arch,
        step: &StepHandle<WriteEtcdLayer>,
    ) -> Result<SharedLayer, StepError> {
        let digest = self.digest(step, LAYER)?;
        Ok(SharedLayer {
            name: format!("10-etcd-{arch}-{}.squashfs", digest.short()),
            digest,
            step: LayerStep::Etcd(step.clone()),
        })
    }
}

/// The packages of a plan, unpacked.
///
/// # Errors
/// The first step that fails.
pub fn packages(
    plan: &Plan,
    resources: &Resources,
    events: &Events,
) -> Result<Vec<(LockedPackage, Arc<UnpackedDeb>)>, StepError> {
    let run = Realisation::new(resources, events);
    let goals = plan.packages.iter().map(|step| step.key().clone());
    run.realise(&plan.graph, &goals.collect())?;
    let steps = plan.packages.iter();
    steps
        .map(|step| {
            let locked = step.work().package.work().package.clone();
            Ok((locked, run.package(step)?))
        })
        .collect()
}
