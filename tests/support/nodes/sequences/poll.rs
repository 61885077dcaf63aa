//! Waiting with a limit.

use std::time::{Duration, Instant};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// For a step that takes seconds on an idle machine.
const TIMEOUT: Duration = Duration::from_secs(600);

pub(super) fn poll<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> Result<T, String> {
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        if let Some(value) = attempt() {
            return Ok(value);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Err(format!("timed out waiting for {what}"))
}
