//! Shows one progress line or bar per step kind, from the start of its first step to the end of its
//! last.

use crate::graph::{SharedStep, StepKind};
use imgbuild_base::Events;
use imgbuild_base::event::{Task, Unit};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// Progress of each step kind.
pub(super) struct StepProgress {
    events: Events,
    kinds: Mutex<BTreeMap<StepKind, KindProgress>>,
}

struct KindProgress {
    total: u64,
    left: u64,
    task: Option<Task>,
}

/// A running step. Dropping it without calling [`done`](RunningStep::done) marks it as failed.
pub(super) struct RunningStep<'a> {
    progress: &'a StepProgress,
    kind: StepKind,
    done: bool,
}

impl StepProgress {
    /// Creates a tracker for the steps in `needed`.
    pub(super) fn new(needed: &[&dyn SharedStep], events: &Events) -> Self {
        let mut kinds: BTreeMap<StepKind, KindProgress> = BTreeMap::new();
        for step in needed {
            let work = kinds.entry(step.view().kind()).or_insert(KindProgress {
                total: 0,
                left: 0,
                task: None,
            });
            work.total += 1;
            work.left += 1;
        }
        Self {
            events: events.clone(),
            kinds: Mutex::new(kinds),
        }
    }

    pub(super) fn begin(&self, kind: StepKind) -> RunningStep<'_> {
        let mut kinds = self.kinds.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(work) = kinds.get_mut(&kind)
            && work.task.is_none()
        {
            let total = (work.total > 1).then_some(work.total);
            work.task = Some(
                self.events
                    .start(kind.progress_message(), total, Unit::Items),
            );
        }
        RunningStep {
            progress: self,
            kind,
            done: false,
        }
    }

    fn end(&self, kind: StepKind, done: bool) {
        let mut kinds = self.kinds.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(work) = kinds.get_mut(&kind) else {
            return;
        };
        // A kind's task completes with its last step, or fails with its first failing step.
        work.left = work.left.saturating_sub(1);
        if !done {
            work.task = None;
        } else if let Some(task) = &work.task {
            task.advance(1);
            if work.left == 0
                && let Some(task) = work.task.take()
            {
                task.done();
            }
        }
    }
}

impl RunningStep<'_> {
    pub(super) fn finish(mut self) {
        self.done = true;
    }
}

impl Drop for RunningStep<'_> {
    fn drop(&mut self) {
        self.progress.end(self.kind, self.done);
    }
}
