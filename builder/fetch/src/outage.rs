//! Remembers which servers are down, so that an outage costs its time once instead of once for each
//! file.
//!
//! A server is down after a few failures in a row. Files then try their other locations first, and
//! wait for it only if those fail. It is abandoned for the rest of the run if it is still down after
//! [`FetchOptions::outage`](crate::FetchOptions::outage), or at once if it blocks this address.

use crate::error::MirrorFault;
use crate::location::Location;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Fewer consecutive failures may be due to single files.
const FAILURES_UNTIL_DOWN: u32 = 3;

#[derive(Default)]
pub(crate) struct Outages(Mutex<Servers>);

/// The keys are origins.
#[derive(Default)]
struct Servers {
    /// The servers whose latest request failed.
    failing: BTreeMap<String, Outage>,
    /// When each server last delivered a file after it was down.
    recovered: BTreeMap<String, Instant>,
}

struct Outage {
    /// The start of the first request that failed.
    since: Instant,
    failures: u32,
    latest: MirrorFault,
    is_abandoned: bool,
}

pub(crate) enum ServerState {
    Up,
    Down(MirrorFault),
    Abandoned(MirrorFault),
}

impl Outages {
    fn lock_servers(&self) -> MutexGuard<'_, Servers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn state(&self, place: &Location) -> ServerState {
        let servers = self.lock_servers();
        match place
            .server()
            .and_then(|server| servers.failing.get(&server))
        {
            Some(outage) if outage.is_abandoned => ServerState::Abandoned(outage.latest.clone()),
            Some(outage) if outage.failures >= FAILURES_UNTIL_DOWN => {
                ServerState::Down(outage.latest.clone())
            }
            _ => ServerState::Up,
        }
    }

    /// Whether the server was down, and has delivered a file since `time`.
    pub(crate) fn has_recovered_since(&self, place: &Location, time: Instant) -> bool {
        let servers = self.lock_servers();
        let recovered = place.server().and_then(|it| servers.recovered.get(&it));
        recovered.is_some_and(|recovered| *recovered >= time)
    }

    /// Records the result of a request that started at `begun`. `limit` is the longest outage to
    /// wait for.
    pub(crate) fn record(
        &self,
        place: &Location,
        fault: Option<&MirrorFault>,
        begun: Instant,
        limit: Duration,
    ) {
        let (Some(server), mut servers) = (place.server(), self.lock_servers()) else {
            return;
        };
        let Some(fault) = fault.filter(|fault| fault.is_outage()) else {
            // A response that was under way does not lift a block.
            if let Some(outage) = servers.failing.get(&server)
                && !outage.latest.is_blocked()
            {
                // A different failure does not count, or the retries might never end.
                if fault.is_none() && outage.failures >= FAILURES_UNTIL_DOWN {
                    servers.recovered.insert(server.clone(), Instant::now());
                }
                servers.failing.remove(&server);
            }
            return;
        };
        let outage = servers.failing.entry(server).or_insert_with(|| Outage {
            since: begun,
            failures: 0,
            latest: fault.clone(),
            is_abandoned: false,
        });
        if !outage.is_abandoned {
            outage.failures += 1;
            outage.latest = fault.clone();
            outage.is_abandoned = fault.is_blocked()
                || outage.failures >= FAILURES_UNTIL_DOWN && outage.since.elapsed() >= limit;
        }
    }

    /// Stops all requests to a server whose latest request failed.
    pub(crate) fn abandon(&self, place: &Location) {
        let mut servers = self.lock_servers();
        if let Some(outage) = place
            .server()
            .and_then(|server| servers.failing.get_mut(&server))
        {
            outage.is_abandoned = true;
        }
    }
}
