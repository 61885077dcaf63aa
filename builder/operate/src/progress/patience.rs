//! Polling with a timeout, and progress for long waits.

use imgbuild_base::{Events, event::Unit};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// The delay before the reason for a wait is shown.
const PROGRESS_DELAY: Duration = Duration::from_secs(3);
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The result of one poll.
pub(crate) enum PollResult<T, E> {
    /// Stop waiting and return this value.
    Done(T),
    NotYet(E),
}

/// Polls for up to `patience`, and shows `what` as progress if that takes more than a few seconds.
///
/// # Errors
/// The last error, on timeout.
pub(crate) fn wait_for<T, E>(
    what: &str,
    patience: Duration,
    events: &Events,
    look: impl Fn() -> PollResult<T, E>,
) -> Result<T, E> {
    let deadline = Instant::now() + patience;
    with_progress(what, events, || {
        loop {
            match look() {
                PollResult::Done(found) => return Ok(found),
                PollResult::NotYet(why) if Instant::now() >= deadline => return Err(why),
                PollResult::NotYet(_) => std::thread::sleep(POLL_INTERVAL),
            }
        }
    })
}

/// Runs `act`, and shows `what` as progress if it takes more than a few seconds.
pub fn with_progress<T>(what: &str, events: &Events, act: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (end, ended) = channel::<()>();
        scope.spawn(move || {
            if ended.recv_timeout(PROGRESS_DELAY) == Err(RecvTimeoutError::Timeout) {
                let task = events.start(what, None, Unit::Items);
                // Block until the sender is dropped. The caller reports the outcome.
                let _ = ended.recv();
                drop(task);
            }
        });
        let done = act();
        drop(end);
        done
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::event::Event;
    use std::sync::{Arc, Mutex};

    #[test]
    fn only_long_waits_show_progress() {
        let message = Arc::new(Mutex::new(Vec::new()));
        let heard = Arc::clone(&message);
        let events = Events::new(move |event| {
            if let Event::Started { what, .. } = event {
                heard.lock().unwrap().push(what);
            }
        });
        assert_eq!(with_progress("short", &events, || 1), 1);
        let look = || PollResult::<(), _>::NotYet("off");
        let waited = wait_for("long", PROGRESS_DELAY + POLL_INTERVAL, &events, look);
        assert_eq!(waited, Err("off"));
        assert_eq!(*message.lock().unwrap(), ["long"]);
    }
}
