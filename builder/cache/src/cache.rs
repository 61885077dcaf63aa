//! Looks up step results and objects in caches.

use crate::storage::{Storage, StorageFault};
use crate::{CacheAddress, CacheError, record};
use futures_util::{StreamExt as _, stream};
use imgbuild_attest::PublicKey;
use imgbuild_attest::sign::SigningKey;
use imgbuild_base::{Events, with_causes};
use imgbuild_store::{ExpectedObject, StepKey, StepResult, Store, VerifiedObject};
use std::collections::BTreeMap;
use std::fmt;
use std::io::Write as _;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// Maximum number of concurrent requests.
pub(crate) const MAX_CONCURRENT_REQUESTS: usize = 16;
/// Total time that a run may spend waiting for records.
const LOOKUP_BUDGET: Duration = Duration::from_secs(10);
/// Size limit for objects of unknown length. A Go toolchain is about 80 MB.
const LARGEST: u64 = 1 << 30;

/// The caches to use and the keys to trust.
#[derive(Debug, Default)]
pub struct CacheOptions {
    /// Cache addresses, in lookup order.
    pub addresses: Vec<CacheAddress>,
    pub trusted: Vec<PublicKey>,
    /// Key for signing local results, which are then published to the first cache.
    pub signer: Option<SigningKey>,
    /// Whether to treat every cache problem as an error.
    pub strict: bool,
}

pub struct Cache {
    pub(crate) runtime: Runtime,
    pub(crate) places: Vec<Storage>,
    pub(crate) trusted: Vec<PublicKey>,
    pub(crate) signer: Option<SigningKey>,
    strict: bool,
    events: Events,
    /// Time spent waiting for records in this run.
    waited: Mutex<Duration>,
}

impl fmt::Debug for Cache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses = self.places.iter().map(|place| place.address.to_string());
        f.debug_list().entries(addresses).finish()
    }
}

/// A step's result, signed by a trusted key. Its objects have not been fetched yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedResult(StepResult);

impl Cache {
    /// Opens the caches without sending any requests.
    ///
    /// # Errors
    /// Returns [`CacheError::Setup`] if initialisation fails, and [`CacheError::Faulty`] for an
    /// unusable address, such as a bucket without credentials.
    pub fn open(options: CacheOptions, events: &Events) -> Result<Self, CacheError> {
        imgbuild_fetch::install_tls_provider();
        let places = options.addresses.iter().map(|address| {
            Storage::open(address).map_err(|error| CacheError::Faulty {
                address: Box::new(address.clone()),
                problem: with_causes(&error),
            })
        });
        if options.trusted.is_empty() && options.signer.is_none() {
            events.note(
                "no trusted key is set: only inputs are taken from the cache, because the lock has their hashes",
            );
        }
        let cache = Self {
            places: places.collect::<Result<_, _>>()?,
            runtime: Runtime::new().map_err(CacheError::Setup)?,
            trusted: options.trusted,
            signer: options.signer,
            strict: options.strict,
            events: events.clone(),
            waited: Mutex::default(),
        };
        // The cache that we publish to need not exist yet, since the first publisher creates it.
        let publishes = usize::from(cache.signer.is_some());
        for place in cache.places.iter().skip(publishes) {
            if !place.is_there() {
                cache.disable(place, "no such directory")?;
            }
        }
        Ok(cache)
    }

    pub(crate) const fn events(&self) -> &Events {
        &self.events
    }

    /// Iterates over the caches that have not been disabled.
    pub(crate) fn usable_storages(&self) -> impl Iterator<Item = &Storage> {
        self.places.iter().filter(|place| place.is_open())
    }

    /// Looks up results for `steps` that are signed by a trusted key.
    ///
    /// # Errors
    /// Fails on a cache problem in strict mode.
    pub fn results(
        &self,
        steps: &[&StepKey],
    ) -> Result<BTreeMap<StepKey, SignedResult>, CacheError> {
        let mut offers = BTreeMap::new();
        if self.trusted.is_empty() {
            return Ok(offers);
        }
        for place in self.usable_storages() {
            let wanted: Vec<(&StepKey, &PublicKey)> = steps
                .iter()
                .filter(|step| !offers.contains_key(**step))
                .flat_map(|step| self.trusted.iter().map(move |key| (*step, key)))
                .collect();
            let started = Instant::now();
            let answers = self.fetch_records(place, &wanted);
            *self.waited.lock().unwrap_or_else(PoisonError::into_inner) += started.elapsed();
            let Some(answers) = answers else {
                let seconds = LOOKUP_BUDGET.as_secs();
                self.disable(place, &format!("no response within {seconds} seconds"))?;
                continue;
            };
            for ((step, key), answer) in wanted.into_iter().zip(answers) {
                let text = match answer {
                    Ok(Some(text)) => text,
                    Ok(None) => continue,
                    Err(fault) => {
                        self.disable(place, &with_causes(&fault))?;
                        continue;
                    }
                };
                match record::verify_and_decode(&text, step, key) {
                    Ok(result) => drop(offers.entry(step.clone()).or_insert(SignedResult(result))),
                    Err(error) => self
                        .report_invalid_content(place, &format!("the record of {step}: {error}"))?,
                }
            }
        }
        Ok(offers)
    }

    /// Fetches the raw records. Returns `None` if the lookup time budget runs out.
    fn fetch_records(
        &self,
        place: &Storage,
        wanted: &[(&StepKey, &PublicKey)],
    ) -> Option<Vec<Result<Option<Vec<u8>>, StorageFault>>> {
        let waited = *self.waited.lock().unwrap_or_else(PoisonError::into_inner);
        let names = wanted
            .iter()
            .map(|(step, key)| record::path_in_cache(step, &key.id().to_string()));
        let answers = stream::iter(names)
            .map(|name| async move { place.read(&name, record::LARGEST).await })
            .buffered(MAX_CONCURRENT_REQUESTS)
            .collect();
        let left = LOOKUP_BUDGET.saturating_sub(waited);
        let answers = self
            .runtime
            .block_on(async { tokio::time::timeout(left, answers).await });
        answers.ok()
    }

    /// Imports a result by fetching its objects into the store and recording it there. Returns
    /// false if an object is unavailable.
    ///
    /// # Errors
    /// Fails if the store cannot be written to, or on a cache problem in strict mode.
    pub fn import(
        &self,
        store: &Store,
        step: &StepKey,
        SignedResult(result): &SignedResult,
    ) -> Result<bool, CacheError> {
        let expected: Vec<ExpectedObject<'_>> = result
            .outputs
            .values()
            .map(|output| ExpectedObject {
                digest: output.digest,
                len: Some(output.len),
                what: &result.what,
            })
            .collect();
        let mut missing = Vec::new();
        for one in expected {
            if !store.holds(&one)? {
                missing.push(one);
            }
        }
        if self.objects(store, &missing)?.len() < missing.len() {
            return Ok(false);
        }
        store.record(step, result)?;
        Ok(true)
    }

    /// Fetches objects into the store, and returns those that were available.
    pub fn objects(
        &self,
        store: &Store,
        wanted: &[ExpectedObject<'_>],
    ) -> Result<Vec<VerifiedObject>, CacheError> {
        let mut found = Vec::new();
        let mut wanted: Vec<&ExpectedObject<'_>> = wanted.iter().collect();
        for place in self.usable_storages() {
            let objects = stream::iter(wanted)
                .map(|one| async move { (one, self.fetch_object(store, place, one).await) })
                .buffered(MAX_CONCURRENT_REQUESTS)
                .collect::<Vec<_>>();
            wanted = Vec::new();
            for (one, object) in self.runtime.block_on(objects) {
                match object? {
                    Some(object) => found.push(object),
                    None => wanted.push(one),
                }
            }
        }
        Ok(found)
    }

    async fn fetch_object(
        &self,
        store: &Store,
        place: &Storage,
        wanted: &ExpectedObject<'_>,
    ) -> Result<Option<VerifiedObject>, CacheError> {
        if !place.is_open() {
            return Ok(None);
        }
        let mut writer = store.writer()?;
        let name = format!("cas/{}", wanted.digest);
        let most = wanted.len.unwrap_or(LARGEST);
        let got = place.get(&name, most, |part| writer.write_all(part)).await;
        let other = || format!("{name} ({}) has different content", wanted.what);
        match got {
            Ok(false) => Ok(None),
            Ok(true) if writer.digest() == wanted.digest => Ok(Some(writer.commit()?)),
            Ok(true) => self.report_invalid_content(place, &other()).map(|()| None),
            Err(StorageFault::TooLarge(_)) => {
                self.report_invalid_content(place, &other()).map(|()| None)
            }
            Err(StorageFault::Own(error)) => Err(CacheError::Write(error)),
            Err(fault) => self.disable(place, &with_causes(&fault)).map(|()| None),
        }
    }

    /// Reports invalid cache content as a warning, or as an error in strict mode.
    fn report_invalid_content(&self, place: &Storage, problem: &str) -> Result<(), CacheError> {
        self.fail_if_strict(place, problem)?;
        let address = &place.address;
        self.events.warn(format!(
            "the cache {address}: {problem}; ignoring this result"
        ));
        Ok(())
    }

    /// Disables a faulty cache for the rest of the run, or fails in strict mode.
    pub(crate) fn disable(&self, place: &Storage, problem: &str) -> Result<(), CacheError> {
        self.fail_if_strict(place, problem)?;
        if place.close() {
            self.events.warn(format!(
                "not using the cache {} for the rest of this run: {problem}",
                place.address
            ));
        }
        Ok(())
    }

    fn fail_if_strict(&self, place: &Storage, problem: &str) -> Result<(), CacheError> {
        if self.strict {
            Err(CacheError::Faulty {
                address: Box::new(place.address.clone()),
                problem: problem.to_owned(),
            })
        } else {
            Ok(())
        }
    }
}
