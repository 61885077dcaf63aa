//! Downloads one file, trying its locations in order and retrying until the content is correct.

use crate::attempt::AttemptError;
use crate::client::LazyClient;
use crate::error::{Attempt, ItemError, MirrorFault};
use crate::fault_log::FaultLog;
use crate::headers::ScopedHeaders;
use crate::item::FetchItem;
use crate::length::Length;
use crate::location::Location;
use crate::options::FetchOptions;
use crate::outage::{Outages, ServerState};
use crate::registry::Sessions;
use crate::sink::PartialFile;
use crate::throttle::{Throttle, Throttles};
use crate::{http, local};
use imgbuild_base::event::{Events, Task, Unit};
use reqwest::{Response, Url};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Maximum number of resumes per location and round, provided each attempt makes enough progress.
const MAX_RESUMES: u32 = 20;

/// Limits the delay between rounds to eight times the first.
const MAX_DOUBLINGS: usize = 3;

/// State shared by all downloads.
pub(crate) struct DownloadContext {
    pub(crate) client: LazyClient,
    pub(crate) headers: ScopedHeaders,
    pub(crate) registries: Sessions,
    pub(crate) options: FetchOptions,
    pub(crate) events: Events,
    pub(crate) told: FaultLog,
    pub(crate) outages: Outages,
    pub(crate) throttles: Throttles,
}

/// A file to download.
pub(crate) struct DownloadRequest<'a> {
    pub(crate) what: &'a str,
    pub(crate) places: &'a [Location],
    pub(crate) length: Length,
    /// Whether the digest is known. Only then may the file be assembled from several servers.
    pub(crate) pinned: bool,
}

/// Attempt count and last fault for each location of a file.
struct MirrorHistory(Vec<(Location, u32, Option<MirrorFault>)>);

impl MirrorHistory {
    fn new(places: &[Location]) -> Self {
        Self(
            places
                .iter()
                .map(|place| (place.clone(), 0, None))
                .collect(),
        )
    }

    /// Returns the locations that have failed, each with its latest fault.
    fn faults(&self) -> impl Iterator<Item = (&Location, &MirrorFault)> {
        let all = self.0.iter();
        all.filter_map(|(place, _, fault)| Some((place, fault.as_ref()?)))
    }

    fn into_error(self, what: &str, offline: bool) -> ItemError {
        let what = what.to_owned();
        let tries = self
            .0
            .into_iter()
            .map(|(location, times, fault)| Attempt {
                location,
                times,
                fault: fault.unwrap_or(MirrorFault::Offline),
            })
            .collect();
        if offline {
            ItemError::Offline { what, tries }
        } else {
            ItemError::Failed { what, tries }
        }
    }
}

/// One attempt at each location of a file.
struct Round {
    /// Starts at 1.
    number: usize,
    /// How many of the earlier rounds failed for a reason other than an outage.
    retries: usize,
    begun: Instant,
}

impl DownloadContext {
    pub(crate) async fn fetch_pinned<T: PartialFile>(
        &self,
        item: &FetchItem,
        mut target: T,
    ) -> Result<T::Done, ItemError> {
        let sink = |source| ItemError::Sink {
            what: item.what.clone(),
            source,
        };
        let check = |target: &mut T| {
            let found = target.digest();
            if found == item.digest {
                return Ok(());
            }
            let len = target.len();
            target.restart().map_err(AttemptError::Sink)?;
            Err(AttemptError::Fault(MirrorFault::WrongBytes {
                expected: item.digest,
                found,
                len,
            }))
        };
        let wanted = DownloadRequest {
            what: &item.what,
            places: &item.candidates,
            length: item.length,
            pinned: true,
        };
        let exact = item.length.exact();
        let whole = exact.is_some_and(|size| target.len() >= size);
        let at_hand = !target.is_empty() && whole && target.digest() == item.digest;
        if whole && !at_hand {
            target.restart().map_err(sink)?;
        }
        if !at_hand {
            self.try_in_rounds(&wanted, &mut target, check).await?;
        }
        // Syncing to disk is slow, so let other downloads continue in the meantime.
        tokio::task::block_in_place(|| target.commit()).map_err(sink)
    }

    /// Fills `target` from the first location that satisfies `check`, and returns that location.
    pub(crate) async fn try_in_rounds<T: PartialFile>(
        &self,
        wanted: &DownloadRequest<'_>,
        target: &mut T,
        check: impl Fn(&mut T) -> Result<(), AttemptError>,
    ) -> Result<Location, ItemError> {
        let (what, total) = (wanted.what, wanted.length.exact());
        let task = self
            .events
            .start(format!("fetching {what}"), total, Unit::Bytes);
        task.advance(target.len());
        let mut history = MirrorHistory::new(wanted.places);
        let mut round = Round {
            number: 1,
            retries: 0,
            begun: Instant::now(),
        };
        let mut ask_again: fn(&MirrorFault) -> bool = MirrorFault::is_transient;
        loop {
            for (place, times, fault) in &mut history.0 {
                let offline = self.options.offline && !place.is_local();
                if offline || fault.as_ref().is_some_and(|fault| !ask_again(fault)) {
                    continue;
                }
                let tried = match self.outages.state(place) {
                    ServerState::Abandoned(latest) => Err(latest.into()),
                    ServerState::Down(latest) if round.number == 1 => Err(latest.into()),
                    ServerState::Up | ServerState::Down(_) => {
                        self.try_location(wanted, place, times, target, &check, &task)
                            .await
                    }
                };
                match tried {
                    Ok(()) => {
                        let from = place.clone();
                        task.done();
                        for (place, _, fault) in &history.0 {
                            // The same server may have needed a second attempt, or a different name.
                            let is_other = place.server() != from.server();
                            if let Some(fault) = fault.as_ref().filter(|_| is_other) {
                                self.told.report_skipped_location(what, place, fault);
                            }
                        }
                        return Ok(from);
                    }
                    Err(AttemptError::Fault(seen)) => *fault = Some(seen),
                    Err(AttemptError::Sink(source)) => {
                        let what = what.to_owned();
                        return Err(ItemError::Sink { what, source });
                    }
                }
            }
            if let Some(throttle) = self.first_to_reopen(&history) {
                throttle.wait(&self.events).await;
                ask_again = MirrorFault::is_throttled;
                continue;
            }
            ask_again = MirrorFault::is_transient;
            let Some(pause) = self.choose_pause(what, &history, &mut round) else {
                for (place, fault) in history.faults() {
                    if matches!(fault, MirrorFault::Connect(_)) {
                        self.outages.abandon(place);
                    }
                }
                return Err(history.into_error(what, self.options.offline));
            };
            tokio::time::sleep(pause).await;
            round.number += 1;
            round.begun = Instant::now();
        }
    }

    /// Returns the delay after a failed round, or `None` if another round is pointless. Counts the
    /// next round as a retry, unless this one met an outage.
    fn choose_pause(
        &self,
        what: &str,
        history: &MirrorHistory,
        round: &mut Round,
    ) -> Option<Duration> {
        let pause = self.options.pause * (1 << (round.number - 1).min(MAX_DOUBLINGS));
        let mut may_recover = false;
        // Throttled locations are retried on a separate schedule.
        let faults = history.faults();
        for (place, fault) in faults.filter(|(_, it)| it.is_transient() && !it.is_throttled()) {
            match self.outages.state(place) {
                ServerState::Abandoned(_) => {}
                // A machine without a network should not wait that long.
                ServerState::Down(latest) if !latest.is_unreachable() => {
                    self.told.report_outage(place, &latest, self.options.outage);
                    return Some(pause);
                }
                // Another file got through while this one's request was failing.
                ServerState::Up
                    if fault.is_outage()
                        && self.outages.has_recovered_since(place, round.begun) =>
                {
                    return Some(pause);
                }
                ServerState::Up | ServerState::Down(_) => may_recover = true,
            }
        }
        (may_recover && round.retries < self.options.retries).then(|| {
            round.retries += 1;
            self.told
                .report_retry(what, round.retries + 1, self.options.retries + 1);
            pause
        })
    }

    /// Returns the throttle that reopens first, among the servers that throttled this file and are
    /// worth waiting for.
    fn first_to_reopen(&self, history: &MirrorHistory) -> Option<Arc<Throttle>> {
        history
            .0
            .iter()
            .filter(|(_, _, fault)| fault.as_ref().is_some_and(MirrorFault::is_throttled))
            .filter_map(|(place, _, _)| {
                let throttle = self.throttles.get(place)?;
                Some((throttle.reopens_at()?, throttle))
            })
            .min_by_key(|(until, _)| *until)
            .map(|(_, throttle)| throttle)
    }

    /// Tries one location, respecting its server's rate limit.
    async fn try_location<T: PartialFile>(
        &self,
        wanted: &DownloadRequest<'_>,
        place: &Location,
        times: &mut u32,
        target: &mut T,
        check: &impl Fn(&mut T) -> Result<(), AttemptError>,
        task: &Task,
    ) -> Result<(), AttemptError> {
        let Some(throttle) = self.throttles.get(place) else {
            return self
                .transfer(wanted, place, times, target, check, task)
                .await;
        };
        let _permit = throttle.admit().await?;
        let begun = Instant::now();
        let result = self
            .transfer(wanted, place, times, target, check, task)
            .await;
        let fault = match &result {
            Err(AttemptError::Fault(fault)) => Some(fault),
            Ok(()) | Err(AttemptError::Sink(_)) => None,
        };
        // A long transfer that stalls in the end was no outage until then.
        let begun = begun.max(
            Instant::now()
                .checked_sub(self.options.stall_timeout)
                .unwrap_or(begun),
        );
        self.outages
            .record(place, fault, begun, self.options.outage);
        match &result {
            Err(AttemptError::Fault(MirrorFault::Throttled { code, retry_after })) => {
                throttle.record_refusal(*code, *retry_after, &self.options);
            }
            Err(AttemptError::Fault(fault)) if !fault.is_missing() => {}
            _ => throttle.record_success(),
        }
        result
    }

    /// Downloads from one location, resuming immediately as long as it makes progress.
    async fn transfer<T: PartialFile>(
        &self,
        wanted: &DownloadRequest<'_>,
        place: &Location,
        times: &mut u32,
        target: &mut T,
        check: &impl Fn(&mut T) -> Result<(), AttemptError>,
        task: &Task,
    ) -> Result<(), AttemptError> {
        let length = wanted.length;
        let mut resumes = 0;
        // Without a digest, only the server's validator shows that two parts are of the same file.
        let mut validator = None;
        if !wanted.pinned && !target.is_empty() {
            target.restart().map_err(AttemptError::Sink)?;
        }
        loop {
            let (before, begun) = (target.len(), Instant::now());
            *times += 1;
            let tried = match (place.as_url(), place.as_path()) {
                (Some(url), _) => match self.request(url, before).await {
                    Ok(response)
                        if !wanted.pinned
                            && http::is_other_version(&response, validator.as_ref()) =>
                    {
                        Err(MirrorFault::WrongPart.into())
                    }
                    Ok(response) => {
                        validator = http::read_validator(&response).cloned();
                        http::receive_body(response, &self.options, length, target, task).await
                    }
                    Err(fault) => Err(AttemptError::Fault(fault)),
                },
                (None, Some(path)) => {
                    tokio::task::block_in_place(|| local::copy_file(path, target, length, task))
                }
                (None, None) => Err(AttemptError::Fault(MirrorFault::Offline)),
            };
            // Data from an earlier attempt, possibly from a different location, can only be
            // verified once the file is complete.
            let tried = tried.and_then(|()| check(target));
            match tried {
                Err(AttemptError::Fault(MirrorFault::Cut { .. } | MirrorFault::Stalled { .. }))
                    if (wanted.pinned || validator.is_some())
                        && self.is_progress(target.len(), before, begun)
                        && resumes < MAX_RESUMES =>
                {
                    resumes += 1;
                }
                Err(AttemptError::Fault(
                    MirrorFault::WrongBytes { .. }
                    | MirrorFault::WrongPart
                    | MirrorFault::TooLong { .. },
                )) if before > 0 && resumes < MAX_RESUMES => {
                    target.restart().map_err(AttemptError::Sink)?;
                    resumes = MAX_RESUMES;
                }
                Err(AttemptError::Fault(
                    fault @ (MirrorFault::WrongBytes { .. }
                    | MirrorFault::WrongPart
                    | MirrorFault::TooLong { .. }),
                )) => {
                    target.restart().map_err(AttemptError::Sink)?;
                    return Err(AttemptError::Fault(fault));
                }
                other => return other,
            }
        }
    }

    /// Requests a file from `offset` on.
    async fn request(&self, url: &Url, offset: u64) -> Result<Response, MirrorFault> {
        if let Some(session) = self.registries.find(url) {
            return session.get(url, offset).await;
        }
        let client = self.client.get(&self.options, &self.events)?;
        let request =
            |url: &Url| Ok(http::build_request(client, url, offset).headers(self.headers.get(url)));
        http::follow_redirects(self.options.stall_timeout, url, |_| false, request).await
    }

    /// Whether an attempt was fast enough to justify resuming from the same location.
    fn is_progress(&self, now: u64, before: u64, begun: Instant) -> bool {
        let millis = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        let least = self.options.slowest.saturating_mul(millis) / 1000;
        now.saturating_sub(before) > least
    }
}
