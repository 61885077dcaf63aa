//! Reports each server's failure once, and only if another server had the file. If none had it, the
//! error lists all failures.

use crate::error::MirrorFault;
use crate::location::Location;
use imgbuild_base::Events;
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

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

    /// A file came from elsewhere after this fault. That a directory does not have it is usual.
    pub(crate) fn passed_over(&self, what: &str, place: &Location, fault: &MirrorFault) {
        let Some(server) = place.server() else {
            return;
        };
        let mut told = self.faults.lock().unwrap_or_else(PoisonError::into_inner);
        if told.insert((server.clone(), fault.kind())) {
            let text = format!(
                "{server} did not provide {what}, so it was fetched from another server: {fault}"
            );
            match fault {
                // Mirrors keep the newest versions only; locks are older than that.
                MirrorFault::Status {
                    code: 404 | 410, ..
                } => self.events.note(text),
                _ => self.events.warn(text),
            }
        }
    }

    /// No place had a file so far; they are asked for the `round`th time.
    pub(crate) fn retrying(&self, what: &str, round: usize, of: usize) {
        let mut told = self.rounds.lock().unwrap_or_else(PoisonError::into_inner);
        if round > *told {
            *told = round;
            let text = format!("cannot fetch {what}, retrying: attempt {round} of {of}");
            self.events.note(text);
        }
    }
}
