//! Trial composition of base systems. Only the packages are stored.

use super::error::StepError;
use super::realisation::Realisation;
use crate::graph::StepGraph;
use crate::plan::SharedSystem;
use crate::resources::Resources;
use imgbuild_base::Events;
use imgbuild_system::BaseSystem;
use std::sync::Arc;

/// Composes `systems` and returns them in the same order.
///
/// # Errors
/// Returns the error of the first step that fails.
pub fn try_systems(
    graph: &StepGraph,
    systems: &[SharedSystem<'_>],
    resources: &Resources,
    events: &Events,
) -> Result<Vec<Arc<BaseSystem>>, StepError> {
    let run = Realisation::new(resources, events);
    let steps = systems.iter().map(|system| &system.base);
    let goals = steps.clone().map(|step| step.key().clone()).collect();
    run.realise(graph, &goals)?;
    steps.map(|step| run.base(step)).collect()
}
