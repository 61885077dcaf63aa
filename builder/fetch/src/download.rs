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
use crate::registry::Sessions;
use crate::sink::PartialFile;
use crate::throttle::{Throttle, Throttles};
use crate::{http, local};
use backon::BackoffBuilder as _;
use imgbuild_base::event::{Events, Task, Unit};
use reqwest::{Response, Url};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

/// Maximum number of resumes per location and round, provided each attempt makes enough progress.
const MAX_RESUMES: u32 = 20;

/// State shared by all downloads.
pub(crate) struct DownloadContext {
    pub(crate) client: LazyClient,
    pub(crate) headers: ScopedHeaders,
    pub(crate) registries: Sessions,
    pub(crate) options: FetchOptions,
    pub(crate) events: Events,
    pub(crate) told: FaultLog,
    pub(crate) unreachable: Unreachable,
    pub(crate) throttles: Throttles,
}

/// Servers that were unreachable in every round for some file. Later files try them once without
/// retrying, so an offline machine does not wait for every package.
#[derive(Default)]
pub(crate) struct Unreachable(Mutex<BTreeSet<String>>);

impl Unreachable {
    fn servers(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether retrying the location may succeed after this fault.
    fn may_recover(&self, place: &Location, fault: &MirrorFault) -> bool {
        let is_known = matches!(fault, MirrorFault::Connect(_))
            && place
                .server()
                .is_some_and(|server| self.servers().contains(&server));
        // Throttled locations are retried on a separate schedule.
        fault.is_transient() && !fault.is_throttled() && !is_known
    }
}

/// A file to download.
pub(crate) struct DownloadRequest<'a> {
    pub(crate) what: &'a str,
    pub(crate) places: &'a [Location],
    pub(crate) length: Length,
    /// Whether the digest is known. Only then may the file be assembled from several responses.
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

    /// Returns the servers that could not be reached.
    fn unreached(&self) -> impl Iterator<Item = String> {
        self.0
            .iter()
            .filter(|(_, _, fault)| matches!(fault, Some(MirrorFault::Connect(_))))
            .filter_map(|(place, _, _)| place.server())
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

impl DownloadContext {
    /// Fetches a pinned file.
    pub(crate) async fn item<T: PartialFile>(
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
            self.rounds(&wanted, &mut target, check).await?;
        }
        // Syncing to disk is slow, so let other downloads continue in the meantime.
        tokio::task::block_in_place(|| target.commit()).map_err(sink)
    }

    /// Fills `target` from the first location that satisfies `check`, and returns that location.
    pub(crate) async fn rounds<T: PartialFile>(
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
        let mut round = 1;
        let mut pauses = backon::ExponentialBuilder::default()
            .with_min_delay(self.options.pause)
            .with_max_times(self.options.retries)
            .build();
        let mut ask_again: fn(&MirrorFault) -> bool = MirrorFault::is_transient;
        loop {
            for (place, times, fault) in &mut history.0 {
                let offline = self.options.offline && !place.is_local();
                if offline || fault.as_ref().is_some_and(|fault| !ask_again(fault)) {
                    continue;
                }
                let tried = self
                    .place(wanted, place, times, target, &check, &task)
                    .await;
                match tried {
                    Ok(()) => {
                        let from = place.clone();
                        task.done();
                        for (place, _, fault) in &history.0 {
                            // It is normal for the same server to have the file only under a
                            // different name.
                            let usual = |fault: &MirrorFault| {
                                fault.is_missing() && place.server() == from.server()
                            };
                            if let Some(fault) = fault.as_ref().filter(|fault| !usual(fault)) {
                                self.told.passed_over(what, place, fault);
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
            let hope = history.0.iter().any(|(place, _, fault)| {
                let fault = fault.as_ref();
                fault.is_some_and(|fault| self.unreachable.may_recover(place, fault))
            });
            match pauses.next().filter(|_| hope) {
                Some(pause) => {
                    round += 1;
                    self.told.retrying(what, round, self.options.retries + 1);
                    tokio::time::sleep(pause).await;
                }
                None => {
                    self.unreachable.servers().extend(history.unreached());
                    return Err(history.into_error(what, self.options.offline));
                }
            }
        }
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
                Some((throttle.reopens()?, throttle))
            })
            .min_by_key(|(until, _)| *until)
            .map(|(_, throttle)| throttle)
    }

    /// Tries one location, respecting its server's rate limit.
    async fn place<T: PartialFile>(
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
        let result = self
            .transfer(wanted, place, times, target, check, task)
            .await;
        match &result {
            Err(AttemptError::Fault(MirrorFault::Throttled { code, retry_after })) => {
                throttle.refused(*code, *retry_after, &self.options);
            }
            Err(AttemptError::Fault(fault)) if !fault.is_missing() => {}
            _ => throttle.served(),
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
        let mut resumes = if wanted.pinned { 0 } else { MAX_RESUMES };
        loop {
            if !wanted.pinned && !target.is_empty() {
                target.restart().map_err(AttemptError::Sink)?;
            }
            let (before, begun) = (target.len(), Instant::now());
            *times += 1;
            let tried = match (place.as_url(), place.as_path()) {
                (Some(url), _) => match self.request(url, before).await {
                    Ok(response) => {
                        http::receive(response, &self.options, length, target, task).await
                    }
                    Err(fault) => Err(AttemptError::Fault(fault)),
                },
                (None, Some(path)) => {
                    tokio::task::block_in_place(|| local::copy(path, target, length, task))
                }
                (None, None) => Err(AttemptError::Fault(MirrorFault::Offline)),
            };
            // Data from an earlier attempt, possibly from a different location, can only be
            // verified once the file is complete.
            let tried = tried.and_then(|()| check(target));
            match tried {
                Err(AttemptError::Fault(MirrorFault::Cut { .. } | MirrorFault::Stalled { .. }))
                    if self.is_progress(target.len(), before, begun) && resumes < MAX_RESUMES =>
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
            |url: &Url| Ok(http::request(client, url, offset).headers(self.headers.get(url)));
        http::follow(self.options.stall_timeout, url, |_| false, request).await
    }

    /// Whether an attempt was fast enough to justify resuming from the same location.
    fn is_progress(&self, now: u64, before: u64, begun: Instant) -> bool {
        let millis = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        let least = self.options.slowest.saturating_mul(millis) / 1000;
        now.saturating_sub(before) > least
    }
}
