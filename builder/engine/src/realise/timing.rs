//! Reports step timings.

use crate::identity::StepName;
use imgbuild_base::event::TimeSpan;
use imgbuild_base::{Event, Events};
use std::time::Instant;

/// Runs `work` and, if it succeeds, reports its start and end time.
pub(crate) fn run_timed<T, E>(
    events: &Events,
    step: &StepName,
    work: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    let began = Instant::now();
    let value = work()?;
    report_finished(events, step, began);
    Ok(value)
}

/// Reports that a step that started at `began` has just finished.
pub(crate) fn report_finished(events: &Events, step: &StepName, began: Instant) {
    events.send(Event::Ran(TimeSpan {
        kind: step.kind().name(),
        task: step.kind().progress_message(),
        subject: step.subject().to_owned(),
        began,
        ended: Instant::now(),
    }));
}
