//! Asking caches: what steps gave, and objects.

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

/// How many requests are under way at once.
pub(crate) const AT_ONCE: usize = 16;
/// How long a run may wait for records in all.
const LOOKUPS: Duration = Duration::from_secs(10);
/// The size limit for objects of unknown length: a Go toolchain has 80 MB.
const LARGEST: u64 = 1 << 30;

/// Which caches, and whom they are believed from.
#[derive(Debug, Default)]
pub struct CacheOptions {
    /// Where they are, in the order in which they are asked.
    pub addresses: Vec<CacheAddress>,
    pub trusted: Vec<PublicKey>,
    /// Signs what is built here, which is then published in the first cache.
    pub signer: Option<SigningKey>,
    /// Whether everything that is wrong with a cache is an error.
    pub strict: bool,
}

pub struct Cache {
    pub(crate) runtime: Runtime,
    pub(crate) places: Vec<Storage>,
    pub(crate) trusted: Vec<PublicKey>,
    pub(crate) signer: Option<SigningKey>,
    strict: bool,
    events: Events,
    /// How long this run has waited for records.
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
    /// Opens caches. None of them is asked for anything yet.
    ///
    /// # Errors
    /// [`CacheError::Setup`]; [`CacheError::Faulty`] for an address that cannot work, such as a bucket
    /// without credentials.
    pub fn open(options: CacheOptions, events: &Events) -> Result<Self, CacheError> {
        // Another part of the program may have installed it.
        let _ = rustls::crypto::ring::default_provider().install_default();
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
        // The first publisher creates it.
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

    /// The caches that still work.
    pub(crate) fn open_places(&self) -> impl Iterator<Item = &Storage> {
        self.places.iter().filter(|place| place.is_open())
    }

    /// What trusted keys say that these steps gave.
    ///
    /// # Errors
    /// When a cache is at fault and that is not to be overlooked.
    pub fn results(
        &self,
        steps: &[&StepKey],
    ) -> Result<BTreeMap<StepKey, SignedResult>, CacheError> {
        let mut offers = BTreeMap::new();
        if self.trusted.is_empty() {
            return Ok(offers);
        }
        for place in self.open_places() {
            let wanted = steps.iter().filter(|step| !offers.contains_key(**step));
            let wanted: Vec<(&StepKey, &PublicKey)> = wanted
                .flat_map(|step| self.trusted.iter().map(move |key| (*step, key)))
                .collect();
            let started = Instant::now();
            let answers = self.records(place, &wanted);
            *self.waited.lock().unwrap_or_else(PoisonError::into_inner) += started.elapsed();
            let Some(answers) = answers else {
                let seconds = LOOKUPS.as_secs();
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
                match record::read(&text, step, key) {
                    Ok(result) => drop(offers.entry(step.clone()).or_insert(SignedResult(result))),
                    Err(error) => {
                        self.complain(place, &format!("the record of {step}: {error}"))?
                    }
                }
            }
        }
        Ok(offers)
    }

    /// The texts of records, as long as there is time for them.
    fn records(
        &self,
        place: &Storage,
        wanted: &[(&StepKey, &PublicKey)],
    ) -> Option<Vec<Result<Option<Vec<u8>>, StorageFault>>> {
        let waited = *self.waited.lock().unwrap_or_else(PoisonError::into_inner);
        let names = wanted
            .iter()
            .map(|(step, key)| record::name(step, &key.id().to_string()));
        let answers = stream::iter(names)
            .map(|name| async move { place.read(&name, record::LARGEST).await })
            .buffered(AT_ONCE)
            .collect();
        let left = LOOKUPS.saturating_sub(waited);
        let answers = self
            .runtime
            .block_on(async { tokio::time::timeout(left, answers).await });
        answers.ok()
    }

    /// Takes over what was offered: gets the objects into the store, and records the result there. False
    /// when an object is not available.
    ///
    /// # Errors
    /// When the store cannot be written to, or a cache is at fault and that is not to be overlooked.
    pub fn import(
        &self,
        store: &Store,
        step: &StepKey,
        SignedResult(result): &SignedResult,
    ) -> Result<bool, CacheError> {
        let outputs = result.outputs.values();
        let expected: Vec<ExpectedObject<'_>> = outputs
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
        for place in self.open_places() {
            let objects = stream::iter(wanted)
                .map(|one| async move { (one, self.object(store, place, one).await) })
                .buffered(AT_ONCE)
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

    async fn object(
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
            Ok(true) => self.complain(place, &other()).map(|()| None),
            Err(StorageFault::TooLarge(_)) => self.complain(place, &other()).map(|()| None),
            Err(StorageFault::Own(error)) => Err(CacheError::Write(error)),
            Err(fault) => self.disable(place, &with_causes(&fault)).map(|()| None),
        }
    }

    /// Something in a cache is not what it must be.
    fn complain(&self, place: &Storage, problem: &str) -> Result<(), CacheError> {
        self.fault(place, problem)?;
        let address = &place.address;
        self.events.warn(format!(
            "the cache {address}: {problem}; ignoring this result"
        ));
        Ok(())
    }

    /// A cache does not work.
    pub(crate) fn disable(&self, place: &Storage, problem: &str) -> Result<(), CacheError> {
        self.fault(place, problem)?;
        if place.close() {
            self.events.warn(format!(
                "not using the cache {} for the rest of this run: {problem}",
                place.address
            ));
        }
        Ok(())
    }

    fn fault(&self, place: &Storage, problem: &str) -> Result<(), CacheError> {
        match self.strict {
            false => Ok(()),
            true => Err(CacheError::Faulty {
                address: Box::new(place.address.clone()),
                problem: problem.to_owned(),
            }),
        }
    }
}
