//! Reports each server's failure once, and only if another server had the file. If none had it, the
//! error lists all failures.

use crate::error::MirrorFault;
use crate::location::Location;
use imgbuild_base::Events;
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Failures that were already reported.
pub(crate) struct FaultLog {
    events: Events,
    faults: Mutex<BTreeSet<(String, &'static str)>>,
    rounds: Mutex<usize>,
}

impl FaultLog {
    pub(crate) fn new(events: &Events) -> Self {
        Self {
            events: events.clone(),
            faults: Mutex::default(),
            rounds: Mutex::default(),
        }
    }

    /// Reports a fault at a location that was skipped in favour of another. Misses in local
    /// directories are normal and not reported.
    pub(crate) fn report_skipped_location(
        &self,
        what: &str,
        place: &Location,
        fault: &MirrorFault,
    ) {
        let Some(server) = place.server() else {
            return;
        };
        let mut told = self.faults.lock().unwrap_or_else(PoisonError::into_inner);
        if told.insert((server.clone(), fault.kind())) {
            let text = format!(
                "{server} did not provide {what}, so it was fetched from another server: {fault}"
            );
            match fault {
                // Mirrors only keep the newest versions, and locks often refer to older ones.
                MirrorFault::Status {
                    code: 404 | 410, ..
                } => self.events.note(text),
                _ => self.events.warn(text),
            }
        }
    }

    /// Reports once for each server that files are waiting for it.
    pub(crate) fn report_outage(&self, place: &Location, fault: &MirrorFault, limit: Duration) {
        let server = place.server().unwrap_or_default();
        let mut told = self.faults.lock().unwrap_or_else(PoisonError::into_inner);
        if told.insert((server.clone(), "outage")) {
            let seconds = limit.as_secs();
            self.events.note(format!(
                "{server} is unavailable, retrying for up to {seconds} s: {fault}"
            ));
        }
    }

    /// Reports that no location has served a file yet and that attempt `round` is starting.
    pub(crate) fn report_retry(&self, what: &str, round: usize, of: usize) {
        let mut told = self.rounds.lock().unwrap_or_else(PoisonError::into_inner);
        if round > *told {
            *told = round;
            let text = format!("cannot fetch {what}, retrying: attempt {round} of {of}");
            self.events.note(text);
        }
    }
}
