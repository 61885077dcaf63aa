//! Polls one member in its own thread, so that callers never wait for a member that does not
//! respond.

use crate::health::{Health, HealthProbe};
use imgbuild_operate::api::Endpoint;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Polling interval while the member is not healthy.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Polling interval once the member is healthy. Under QEMU emulation, two handshakes per second use
/// a quarter of the guest's CPU.
const HEALTHY_POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Handle to a thread that polls one member. Polling stops on drop.
#[derive(Debug)]
pub(crate) struct HealthWatch(Arc<SharedWatch>);

#[derive(Debug, Default)]
struct SharedWatch {
    state: Mutex<WatchState>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct WatchState {
    on: bool,
    over: bool,
    /// Number of times the member was powered on or off. Used to discard the results of probes that
    /// started before the last change.
    switches: u64,
    last: Option<Health>,
}

impl HealthWatch {
    /// Starts watching the member on a loopback port. Polling begins after
    /// [`HealthWatch::set_powered`].
    pub(crate) fn start(mut probe: HealthProbe, port: u16) -> Self {
        Self::start_with(move || probe.check_health(&Endpoint::loopback(port)))
    }

    fn start_with(mut ask: impl FnMut() -> Health + Send + 'static) -> Self {
        let shared: Arc<SharedWatch> = Arc::default();
        let theirs = Arc::clone(&shared);
        std::thread::spawn(move || theirs.poll_loop(&mut ask));
        Self(shared)
    }

    /// Records that the member was powered on or off, and resets its health to unknown.
    pub(crate) fn set_powered(&self, on: bool) {
        let mut state = self.0.lock();
        state.on = on;
        state.switches += 1;
        state.last = None;
        self.0.changed.notify_all();
    }

    /// Returns the latest probe result.
    pub(crate) fn last_health(&self) -> Health {
        let last = self.0.lock().last.clone();
        last.unwrap_or_else(|| Health::Silent("not checked yet".to_owned()))
    }
}

impl Drop for HealthWatch {
    fn drop(&mut self) {
        self.0.lock().over = true;
        self.0.changed.notify_all();
    }
}

impl SharedWatch {
    fn lock(&self) -> MutexGuard<'_, WatchState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn poll_loop(&self, ask: &mut dyn FnMut() -> Health) {
        loop {
            let state = self.lock();
            let state = self
                .changed
                .wait_while(state, |state| !state.on && !state.over)
                .unwrap_or_else(PoisonError::into_inner);
            if state.over {
                return;
            }
            let switches = state.switches;
            drop(state);
            let answer = ask();
            let pause = match answer {
                Health::Healthy { .. } => HEALTHY_POLL_INTERVAL,
                Health::Silent(_) | Health::Unhealthy(_) => POLL_INTERVAL,
            };
            let mut state = self.lock();
            if state.switches == switches {
                state.last = Some(answer);
            }
            let unchanged = |state: &mut WatchState| state.switches == switches && !state.over;
            drop(self.changed.wait_timeout_while(state, pause, unchanged));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;
    use std::sync::mpsc::channel;

    fn healthy() -> Health {
        Health::Healthy {
            leader: true,
            version: "1".to_owned(),
        }
    }

    fn await_last(watch: &HealthWatch, expected: &Health) {
        while watch.last_health() != *expected {
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    #[test]
    fn discards_probe_started_before_a_power_cycle() {
        let (answer, answers) = channel();
        let (asked, questions) = channel();
        let watch = HealthWatch::start_with(move || {
            asked.send(()).unwrap();
            answers.recv().unwrap_or_else(|_| healthy())
        });
        watch.set_powered(true);
        questions.recv().unwrap();
        answer.send(healthy()).unwrap();
        await_last(&watch, &healthy());
        // Power-cycle the member while the next probe is in flight.
        questions.recv().unwrap();
        watch.set_powered(false);
        watch.set_powered(true);
        answer.send(healthy()).unwrap();
        questions.recv().unwrap();
        assert_matches!(watch.last_health(), Health::Silent(_));
        let unhealthy = Health::Unhealthy("no leader".to_owned());
        answer.send(unhealthy.clone()).unwrap();
        await_last(&watch, &unhealthy);
    }
}
