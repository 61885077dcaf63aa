//! Trial composition of base systems. Only the packages are stored.

use crate::graph::{StepGraph, StepHandle};
use crate::plan::SharedSystem;
use crate::realise::{Realisation, StepError};
use crate::resources::Resources;
use crate::steps::compose::ComposeBase;
use crate::steps::unpack::newest_timestamp;
use imgbuild_base::{AccountIds, Events};
use imgbuild_system::{BaseSystem, PackageChoices};
use std::sync::Arc;

/// Composes `systems` and returns them in the same order.
///
/// # Errors
/// Returns the error of the first step that fails.
pub(super) fn try_systems(
    graph: &StepGraph,
    systems: &[SharedSystem<'_>],
    resources: &Resources,
    events: &Events,
) -> Result<Vec<Arc<BaseSystem>>, StepError> {
    let run = Realisation::new(resources, events);
    let steps = systems.iter().map(|system| &system.base);
    let goals = steps.clone().map(|step| step.key().clone()).collect();
    run.realise(graph, &goals)?;
    steps.map(|step| run.base_system(step)).collect()
}

/// Returns the accounts that the packages of `base` create, given the `pinned` numbers.
pub(crate) fn account_ids(
    graph: &StepGraph,
    base: &StepHandle<ComposeBase>,
    pinned: AccountIds,
    resources: &Resources,
    events: &Events,
) -> Result<AccountIds, StepError> {
    let work = base.work();
    let run = Realisation::new(resources, events);
    let goals = work.packages.iter().map(|step| step.key().clone());
    run.realise(graph, &goals.collect())?;
    let packages = run.read_packages(&work.packages)?;
    let packages: Vec<_> = packages.into_iter().map(Arc::unwrap_or_clone).collect();
    let choices = PackageChoices {
        ids: pinned,
        ..work.choices.clone()
    };
    imgbuild_system::account_ids(&packages, work.arch, newest_timestamp(&packages), &choices)
        .map_err(|error| StepError::from(error).with_context(base.name().progress_message()))
}
