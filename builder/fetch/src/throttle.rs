//! Rate limiting. A server that responds with 429, or 503 with `Retry-After`, receives no requests
//! until its pause ends, and only a few at a time after that.

use crate::error::MirrorFault;
use crate::location::Location;
use crate::options::FetchOptions;
use imgbuild_base::event::{Events, Unit};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep_until};

/// Concurrent requests to a server that has throttled us.
const CONNECTIONS: usize = 2;

/// Cap on the exponential backoff. `Retry-After` may exceed it.
const MAX_BACKOFF: Duration = Duration::from_mins(1);

/// Throttle state for each server.
#[derive(Default)]
pub(crate) struct Throttles(Mutex<BTreeMap<String, Arc<Throttle>>>);

impl Throttles {
    /// Returns `None` for a local path.
    pub(crate) fn get(&self, location: &Location) -> Option<Arc<Throttle>> {
        let mut servers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let throttle = servers
            .entry(location.server()?)
            .or_insert_with_key(|server| {
                Arc::new(Throttle {
                    server: server.clone(),
                    connections: Semaphore::new(CONNECTIONS),
                    state: Mutex::default(),
                })
            });
        Some(Arc::clone(throttle))
    }
}

/// Rate limit state, shared by all downloads from one server.
pub(crate) struct Throttle {
    server: String,
    connections: Semaphore,
    state: Mutex<ThrottleState>,
}

#[derive(Default)]
struct ThrottleState {
    /// The latest pause. It is kept after it ends, to mark the server as one that throttles.
    pause: Option<Pause>,
    /// Number of pauses since the server last served a request.
    streak: u32,
    /// Total duration of those pauses.
    waited: Duration,
}

struct Pause {
    status: u16,
    retry_after: Option<Duration>,
    until: Instant,
    /// Whether waiting would exceed [`FetchOptions::patience`].
    too_long: bool,
    announced: bool,
}

impl Throttle {
    fn lock_state(&self) -> MutexGuard<'_, ThrottleState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for a free connection if the server is known to throttle. During a pause, fails with
    /// the server's last response so that the caller can try a different server.
    pub(crate) async fn admit(&self) -> Result<Option<SemaphorePermit<'_>>, MirrorFault> {
        if self.lock_state().pause.is_none() {
            return Ok(None);
        }
        let permit = self.connections.acquire().await.ok();
        match &self.lock_state().pause {
            Some(pause) if pause.until > Instant::now() => Err(MirrorFault::Throttled {
                code: pause.status,
                retry_after: pause.retry_after,
            }),
            _ => Ok(permit),
        }
    }

    pub(crate) fn record_success(&self) {
        let mut state = self.lock_state();
        state.streak = 0;
        state.waited = Duration::ZERO;
    }

    /// Records a refusal, and starts or extends the pause.
    pub(crate) fn record_refusal(
        &self,
        status: u16,
        retry_after: Option<Duration>,
        options: &FetchOptions,
    ) {
        let now = Instant::now();
        let mut state = self.lock_state();
        // Requests that were in flight when the pause began must not escalate the backoff.
        let remaining = state.pause.as_ref().map_or(Duration::ZERO, |pause| {
            pause.until.saturating_duration_since(now)
        });
        let mut length = retry_after.unwrap_or_default();
        if remaining.is_zero() {
            let backoff = options
                .pause
                .saturating_mul(2_u32.saturating_pow(state.streak));
            length = length.max(backoff.min(MAX_BACKOFF));
            state.streak += 1;
        } else if length <= remaining {
            return;
        }
        state.waited = state.waited.saturating_add(length - remaining);
        let announced = !remaining.is_zero() && state.pause.as_ref().is_some_and(|it| it.announced);
        state.pause = Some(Pause {
            status,
            retry_after,
            // Clamp the server-controlled value, since `Instant` can overflow.
            until: now + length.min(options.patience),
            too_long: state.waited > options.patience,
            announced,
        });
    }

    /// Returns the end of the latest pause, unless it is too long to wait for.
    pub(crate) fn reopens_at(&self) -> Option<Instant> {
        let state = self.lock_state();
        let pause = state.pause.as_ref()?;
        (!pause.too_long).then_some(pause.until)
    }

    /// Sleeps until the pause ends. The first download to wait shows the progress line.
    pub(crate) async fn wait(&self, events: &Events) {
        let mut task = None;
        while let Some(until) = self.reopens_at().filter(|until| *until > Instant::now()) {
            if let Some(text) = self.take_announcement() {
                task.get_or_insert_with(|| events.start(text, None, Unit::Items));
            }
            sleep_until(until).await;
        }
        if let Some(task) = task {
            task.done();
        }
    }

    fn take_announcement(&self) -> Option<String> {
        let mut state = self.lock_state();
        let pause = state.pause.as_mut().filter(|pause| !pause.announced)?;
        pause.announced = true;
        let seconds = pause
            .until
            .saturating_duration_since(Instant::now())
            .as_secs_f64()
            .ceil();
        Some(format!(
            "waiting {seconds} s for {}, which is rate-limiting requests (status {})",
            self.server, pause.status
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn throttle() -> Arc<Throttle> {
        let location = "http://mirror.example/debian".parse().unwrap();
        Throttles::default().get(&location).unwrap()
    }

    fn end_pause(throttle: &Throttle) {
        throttle.lock_state().pause.as_mut().unwrap().until = Instant::now();
    }

    #[test]
    fn backoff_doubles_and_gives_up_after_ten_minutes() {
        let (throttle, options) = (throttle(), FetchOptions::default());
        let mut totals = Vec::new();
        loop {
            throttle.record_refusal(429, None, &options);
            if throttle.reopens_at().is_none() {
                break;
            }
            totals.push(throttle.lock_state().waited.as_secs());
            end_pause(&throttle);
        }
        assert_eq!(totals[..8], [1, 3, 7, 15, 31, 63, 123, 183]);
        assert_eq!(totals.last(), Some(&543));
    }

    #[test]
    fn served_request_resets_the_wait_budget() {
        let (throttle, options) = (throttle(), FetchOptions::default());
        for _ in 0..5 {
            throttle.record_refusal(429, Some(Duration::from_secs(400)), &options);
            assert!(throttle.reopens_at().is_some());
            end_pause(&throttle);
            throttle.record_success();
        }
    }

    #[test]
    fn concurrent_refusals_count_as_one_pause() {
        let (throttle, options) = (throttle(), FetchOptions::default());
        for _ in 0..8 {
            throttle.record_refusal(429, Some(Duration::from_mins(5)), &options);
        }
        assert_eq!(throttle.lock_state().streak, 1);
        assert!(throttle.reopens_at().is_some());
    }

    #[tokio::test]
    async fn throttled_server_is_limited_to_two_connections() {
        let throttle = throttle();
        assert!(throttle.admit().await.unwrap().is_none());
        throttle.record_refusal(429, Some(Duration::from_mins(5)), &FetchOptions::default());
        assert!(throttle.admit().await.is_err());
        end_pause(&throttle);
        let _permits = [
            throttle.admit().await.unwrap(),
            throttle.admit().await.unwrap(),
        ];
        assert_eq!(throttle.connections.available_permits(), 0);
    }
}
