//! Reporting when steps ran.

use crate::graph::StepName;
use imgbuild_base::event::TimeSpan;
use imgbuild_base::{Event, Events};
use std::time::Instant;

/// Does a step's work, and reports when it was done. Work that fails is not reported.
pub(crate) fn timed<T, E>(
    events: &Events,
    step: &StepName,
    work: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    let began = Instant::now();
    let value = work()?;
    ran(events, step, began);
    Ok(value)
}

/// Reports that a step, which began then, is done now.
pub(crate) fn ran(events: &Events, step: &StepName, began: Instant) {
    events.send(Event::Ran(TimeSpan {
        kind: step.kind().name(),
        subject: step.subject().to_owned(),
        began,
        ended: Instant::now(),
    }));
}
