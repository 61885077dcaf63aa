//! Waiting for something outside, and saying so.

use imgbuild_base::{Events, event::Unit};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// The delay before the reason for a wait is shown.
const SILENCE: Duration = Duration::from_secs(3);
/// How often is looked.
const LOOK: Duration = Duration::from_secs(1);

/// What a look found.
pub(crate) enum Waited<T, E> {
    /// What was waited for, or a reason not to wait.
    Done(T),
    NotYet(E),
}

/// Looks until there is something, for at most `patience`, and says within seconds what is waited for.
///
/// # Errors
/// The last reason when nothing came.
pub(crate) fn wait_for<T, E>(
    what: &str,
    patience: Duration,
    events: &Events,
    look: impl Fn() -> Waited<T, E>,
) -> Result<T, E> {
    let deadline = Instant::now() + patience;
    told(what, events, || {
        loop {
            match look() {
                Waited::Done(found) => return Ok(found),
                Waited::NotYet(why) if Instant::now() >= deadline => return Err(why),
                Waited::NotYet(_) => std::thread::sleep(LOOK),
            }
        }
    })
}

/// Does something that may take long, and says what if it does.
pub(crate) fn told<T>(what: &str, events: &Events, act: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (end, ended) = channel::<()>();
        scope.spawn(move || {
            if ended.recv_timeout(SILENCE) == Err(RecvTimeoutError::Timeout) {
                let task = events.start(what, None, Unit::Items);
                // Until the other end is dropped. Whether it went well is said by others.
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
    fn who_waits_is_told_for_what() {
        let said = Arc::new(Mutex::new(Vec::new()));
        let heard = Arc::clone(&said);
        let events = Events::new(move |event| {
            if let Event::Started { what, .. } = event {
                heard.lock().unwrap().push(what);
            }
        });
        assert_eq!(told("short", &events, || 1), 1);
        let look = || Waited::<(), _>::NotYet("off");
        let waited = wait_for("long", SILENCE + LOOK, &events, look);
        assert_eq!(waited, Err("off"));
        assert_eq!(*said.lock().unwrap(), ["long"]);
    }
}
