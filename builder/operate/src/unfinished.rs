//! What an operation leaves behind when it ends here and now. On interruption the user is told, and the cluster
//! does not wait for it.

use std::sync::mpsc::channel;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The longest wait after Ctrl-C.
const PATIENCE: Duration = Duration::from_secs(3);

/// What gives back a lock that others would wait for.
type ReleaseLockFn = Box<dyn FnOnce() + Send>;

#[derive(Default)]
struct Left {
    done: Vec<String>,
    now: Option<String>,
    release: Option<ReleaseLockFn>,
}

static LEFT: Mutex<Option<Left>> = Mutex::new(None);

fn with<T>(act: impl FnOnce(&mut Option<Left>) -> T) -> T {
    act(&mut LEFT.lock().unwrap_or_else(PoisonError::into_inner))
}

/// An operation under way, of which there is one at a time; dropped, it has ended by itself.
#[derive(Debug)]
pub(crate) struct Unfinished(());

impl Unfinished {
    pub(crate) fn begin() -> Self {
        with(|left| *left = Some(Left::default()));
        Self(())
    }

    /// Says how things are if the operation ends now: a sentence without its end.
    pub(crate) fn now(&self, how: impl Into<String>) {
        with(|left| left.get_or_insert_default().now = Some(how.into()));
    }

    /// Says that a node needs nothing more.
    pub(crate) fn done(&self, node: &str) {
        with(|left| {
            let left = left.get_or_insert_default();
            left.done.push(node.to_owned());
            left.now = None;
        });
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        with(Option::take);
    }
}

/// Has something given back if the operation is interrupted.
pub(crate) fn release_at_end(release: Option<ReleaseLockFn>) {
    with(|left| {
        if let Some(left) = left {
            left.release = release;
        }
    });
}

/// Ends the operation under way, if there is one, and says what it leaves. The process has to end, too.
#[must_use]
pub fn end() -> Option<String> {
    let left = with(Option::take)?;
    if let Some(release) = left.release {
        let (done, is_done) = channel();
        std::thread::spawn(move || {
            release();
            // The receiver may be gone.
            let _ = done.send(());
        });
        let _ = is_done.recv_timeout(PATIENCE);
    }
    let done = match left.done.as_slice() {
        [] => None,
        [one] => Some(format!("{one} is done")),
        some => Some(format!("{} are done", some.join(", "))),
    };
    let parts: Vec<String> = [done, left.now].into_iter().flatten().collect();
    Some(match parts.is_empty() {
        true => "nothing has changed".to_owned(),
        false => parts.join("; "),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    #[test]
    fn whoever_interrupts_is_told_what_is_left() {
        assert_eq!(end(), None);
        let unfinished = Unfinished::begin();
        assert_eq!(end().as_deref(), Some("nothing has changed"));
        unfinished.done("a");
        unfinished.now("b restarts");
        let released = Arc::new(AtomicBool::new(false));
        let release = Arc::clone(&released);
        release_at_end(Some(Box::new(move || {
            release.store(true, Ordering::SeqCst)
        })));
        assert_eq!(end().as_deref(), Some("a is done; b restarts"));
        assert!(released.load(Ordering::SeqCst));
        drop(unfinished);
        assert_eq!(end(), None);
    }
}
