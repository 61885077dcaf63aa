//! Tracks the state of the running operation, so that an interruption can report it and release the
//! maintenance lock.

use std::sync::mpsc::channel;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Maximum time for releasing the lock after Ctrl-C.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(3);

/// A callback that releases the maintenance lock.
type ReleaseLockFn = Box<dyn FnOnce() + Send>;

#[derive(Default)]
struct InterruptedState {
    done: Vec<String>,
    now: Option<String>,
    release: Option<ReleaseLockFn>,
}

static LEFT: Mutex<Option<InterruptedState>> = Mutex::new(None);

/// The problems of the node that is being waited for.
static PROBLEMS: Mutex<Vec<String>> = Mutex::new(Vec::new());

pub(crate) fn set_problems(problems: Vec<String>) {
    *PROBLEMS.lock().unwrap_or_else(PoisonError::into_inner) = problems;
}

/// Returns the reasons for the current wait, for a command that is interrupted.
pub fn list_problems() -> Vec<String> {
    PROBLEMS
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .clone()
}

fn with_state<T>(act: impl FnOnce(&mut Option<InterruptedState>) -> T) -> T {
    act(&mut LEFT.lock().unwrap_or_else(PoisonError::into_inner))
}

/// A guard for the operation in progress. There is at most one, and dropping it marks a normal end.
#[derive(Debug)]
pub(crate) struct OperationGuard(());

impl OperationGuard {
    pub(crate) fn begin() -> Self {
        with_state(|left| *left = Some(InterruptedState::default()));
        Self(())
    }

    /// Sets the clause that describes the current state if the operation is interrupted.
    pub(crate) fn set_current_state(&self, how: impl Into<String>) {
        with_state(|left| left.get_or_insert_default().now = Some(how.into()));
    }

    /// Marks a node as finished.
    pub(crate) fn mark_done(&self, node: &str) {
        with_state(|left| {
            let left = left.get_or_insert_default();
            left.done.push(node.to_owned());
            left.now = None;
        });
    }
}

impl Drop for OperationGuard {
    fn drop(&mut self) {
        with_state(Option::take);
    }
}

/// Registers a callback to run if the operation is interrupted.
pub(crate) fn release_at_end(release: Option<ReleaseLockFn>) {
    with_state(|left| {
        if let Some(left) = left {
            left.release = release;
        }
    });
}

/// Aborts the operation in progress, if any, and describes the state that it leaves. The process
/// must exit afterwards.
pub fn abort() -> Option<String> {
    let left = with_state(Option::take)?;
    if let Some(release) = left.release {
        let (done, is_done) = channel();
        std::thread::spawn(move || {
            release();
            // The receiver may be gone.
            let _ = done.send(());
        });
        let _ = is_done.recv_timeout(RELEASE_TIMEOUT);
    }
    let done = match left.done.as_slice() {
        [] => None,
        [one] => Some(format!("{one} is done")),
        some => Some(format!("{} are done", some.join(", "))),
    };
    let parts: Vec<String> = [done, left.now].into_iter().flatten().collect();
    Some(if parts.is_empty() {
        "nothing has changed".to_owned()
    } else {
        parts.join("; ")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    #[test]
    fn interruption_reports_progress_and_releases_the_lock() {
        assert_eq!(abort(), None);
        let unfinished = OperationGuard::begin();
        assert_eq!(abort().as_deref(), Some("nothing has changed"));
        unfinished.mark_done("a");
        unfinished.set_current_state("b restarts");
        let released = Arc::new(AtomicBool::new(false));
        let release = Arc::clone(&released);
        release_at_end(Some(Box::new(move || {
            release.store(true, Ordering::SeqCst)
        })));
        assert_eq!(abort().as_deref(), Some("a is done; b restarts"));
        assert!(released.load(Ordering::SeqCst));
        drop(unfinished);
        assert_eq!(abort(), None);
    }
}
