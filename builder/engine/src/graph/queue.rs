//! Runs steps in dependency order, critical path first, so that work with little parallelism is not
//! left until the end.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::num::NonZeroUsize;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

/// Index of a step among those to run.
pub(super) type StepIndex = usize;

/// Scheduling data for a step.
#[derive(Clone, Debug, Default)]
pub(super) struct Job {
    /// Indices of the inputs that also need to run. All are lower than this step's index.
    pub(super) inputs: BTreeSet<StepIndex>,
    pub(super) cost: u64,
    /// Whether the step runs outside the queue, which is then notified with
    /// [`StepQueue::mark_done`].
    pub(super) is_external: bool,
}

/// Mutable state of the queue.
struct QueueState<E> {
    /// Ordered by critical path cost.
    ready: BinaryHeap<(u64, Reverse<StepIndex>)>,
    /// Number of unfinished inputs of each step, or `None` once the step is ready.
    missing: Vec<Option<usize>>,
    left: usize,
    error: Option<E>,
    /// Set when a thread panics. Its step will never finish, so the others must stop waiting.
    broken: bool,
}

/// A work queue shared by all worker threads.
pub(super) struct StepQueue<E> {
    jobs: Vec<Job>,
    users: Vec<Vec<StepIndex>>,
    /// Cost of each step plus its most expensive chain of dependents.
    ahead: Vec<u64>,
    state: Mutex<QueueState<E>>,
    changed: Condvar,
}

impl<E: Send> StepQueue<E> {
    /// Creates a queue from `jobs`, which must be in dependency order.
    pub(super) fn new(jobs: Vec<Job>) -> Self {
        let mut users = vec![Vec::new(); jobs.len()];
        for (place, job) in jobs.iter().enumerate() {
            for input in &job.inputs {
                users[*input].push(place);
            }
        }
        let mut ahead = vec![0; jobs.len()];
        for (place, job) in jobs.iter().enumerate().rev() {
            let behind = users[place].iter().map(|user| ahead[*user]).max();
            ahead[place] = job.cost.saturating_add(behind.unwrap_or(0));
        }
        let queue = Self {
            users,
            ahead,
            state: Mutex::new(QueueState {
                ready: BinaryHeap::new(),
                missing: jobs.iter().map(|job| Some(job.inputs.len())).collect(),
                left: jobs.len(),
                error: None,
                broken: false,
            }),
            changed: Condvar::new(),
            jobs,
        };
        let mut state = queue.lock();
        for place in 0..queue.jobs.len() {
            queue.enqueue_if_ready(&mut state, place);
        }
        drop(state);
        queue
    }

    /// Runs all steps on `jobs` threads, while `beside` runs the external steps on a separate
    /// thread. Stops at the first error or panic, and propagates it.
    pub(super) fn run(
        &self,
        jobs: NonZeroUsize,
        work: impl Fn(StepIndex) -> Result<(), E> + Sync,
        beside: impl FnOnce() -> Result<(), E> + Send,
    ) -> Result<(), E> {
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let _guard = PanicGuard(self);
                if let Err(error) = beside() {
                    self.fail(error);
                }
            });
            for _ in 0..jobs.get() {
                scope.spawn(|| {
                    let _guard = PanicGuard(self);
                    while let Some(id) = self.next_ready() {
                        match work(id) {
                            Ok(()) => self.mark_done(id),
                            Err(error) => self.fail(error),
                        }
                    }
                });
            }
        });
        match self.lock().error.take() {
            Some(error) => Err(error),
            None => Ok(()),
        }
    }

    /// Marks a step as done, which unblocks its dependents.
    pub(super) fn mark_done(&self, place: StepIndex) {
        let mut state = self.lock();
        state.left -= 1;
        for &user in &self.users[place] {
            if let Some(count) = &mut state.missing[user] {
                *count -= 1;
            }
            self.enqueue_if_ready(&mut state, user);
        }
        drop(state);
        self.changed.notify_all();
    }

    fn fail(&self, error: E) {
        self.lock().error.get_or_insert(error);
        self.changed.notify_all();
    }

    /// Marks a step as ready if all of its inputs are done.
    fn enqueue_if_ready(&self, state: &mut QueueState<E>, place: StepIndex) {
        if state.missing[place] == Some(0) {
            state.missing[place] = None;
            if !self.jobs[place].is_external {
                state.ready.push((self.ahead[place], Reverse(place)));
            }
        }
    }

    /// Waits for the next ready step. Returns `None` once all are done or one has failed.
    fn next_ready(&self) -> Option<StepIndex> {
        let mut state = self.lock();
        loop {
            if state.broken || state.error.is_some() || state.left == 0 {
                return None;
            }
            if let Some((_, Reverse(id))) = state.ready.pop() {
                return Some(id);
            }
            state = self
                .changed
                .wait(state)
                .unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn lock(&self) -> MutexGuard<'_, QueueState<E>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Wakes the other threads if this one panics.
struct PanicGuard<'q, E: Send>(&'q StepQueue<E>);

impl<E: Send> Drop for PanicGuard<'_, E> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.lock().broken = true;
            self.0.changed.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(inputs: &[StepIndex], cost: u64) -> Job {
        Job {
            inputs: inputs.iter().copied().collect(),
            cost,
            is_external: false,
        }
    }

    /// 0 → 1, 2 → 3, where 2 costs more than 1.
    fn diamond() -> Vec<Job> {
        vec![job(&[], 1), job(&[0], 1), job(&[0], 9), job(&[1, 2], 1)]
    }

    #[test]
    fn runs_inputs_first_and_prefers_the_critical_path() {
        let order = |jobs| {
            let queue: StepQueue<()> = StepQueue::new(jobs);
            let ran = Mutex::new(Vec::new());
            let work = |place| {
                ran.lock().unwrap().push(place);
                Ok(())
            };
            queue.run(NonZeroUsize::MIN, work, || Ok(())).unwrap();
            ran.into_inner().unwrap()
        };
        assert_eq!(order(diamond()), [0, 2, 1, 3]);
        // A cheap step that unblocks an expensive one runs before an expensive step without
        // dependents.
        let chain = vec![job(&[], 5), job(&[], 1), job(&[1], 6)];
        assert_eq!(order(chain), [1, 2, 0]);
    }

    #[test]
    fn waits_for_external_steps() {
        let mut jobs = diamond();
        jobs[0].is_external = true;
        let queue: StepQueue<()> = StepQueue::new(jobs);
        let ran = Mutex::new(Vec::new());
        let work = |place| {
            ran.lock().unwrap().push(place);
            Ok(())
        };
        let beside = || {
            queue.mark_done(0);
            Ok(())
        };
        queue
            .run(NonZeroUsize::new(3).unwrap(), work, beside)
            .unwrap();
        assert_eq!(ran.into_inner().unwrap().len(), 3);
    }

    #[test]
    fn stops_at_first_error() {
        let queue = StepQueue::new(diamond());
        let work = |place| if place == 2 { Err("broken") } else { Ok(()) };
        let two = NonZeroUsize::new(2).unwrap();
        assert_eq!(queue.run(two, work, || Ok(())), Err("broken"));
    }

    #[test]
    fn stops_on_panic() {
        // Run on a separate thread so that a hang fails the test.
        let (ended, end) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            let queue: StepQueue<()> = StepQueue::new(diamond());
            let work = |place| {
                assert_ne!(place, 2, "broken");
                Ok(())
            };
            let run = || queue.run(NonZeroUsize::new(2).unwrap(), work, || Ok(()));
            let ran = std::panic::catch_unwind(std::panic::AssertUnwindSafe(run));
            ended.send(ran.is_err()).unwrap();
        });
        let patience = std::time::Duration::from_mins(1);
        assert_eq!(end.recv_timeout(patience), Ok(true));
    }
}
