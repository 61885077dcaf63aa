//! Waiting with a limit.

use crate::support::deadline::Deadline;
use std::time::Duration;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// For a step that takes seconds on an idle machine.
const TIMEOUT: Duration = Duration::from_mins(10);

pub(super) fn poll<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> Result<T, String> {
    let deadline = Deadline::after(TIMEOUT);
    while !deadline.has_passed() {
        if let Some(value) = attempt() {
            return Ok(value);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Err(format!("timed out waiting for {what}"))
}
