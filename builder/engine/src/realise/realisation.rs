//! One run over steps: what was made or read in it, and how a step gets its result.
//!
//! Everything is asked for by the step that gives it: [`Realisation::object`] and its like
//! answer from memory, from the store, or by running the step, which asks for its
//! inputs in the same way. So a result that turns out to be missing or damaged when it is read is
//! made again there and then, with whatever that takes.
//!
//! No step waits for another one, or for another imgbuild, while it holds one of the [`Slots`]:
//! inputs are complete before a slot is taken.

use super::error::StepError;
use super::memo::Memo;
use super::slots::Slots;
use crate::graph::StepHandle;
use crate::realise::timing::timed;
use crate::resources::Resources;
use imgbuild_base::{Digest, Events};
use imgbuild_debian::deb::UnpackedDeb;
use imgbuild_etcd::EtcdBinaries;
use imgbuild_store::{ExpectedObject, StepOutput, StepResult, Store, VerifiedObject};
use imgbuild_system::BaseSystem;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::{Arc, Mutex, PoisonError};

#[derive(Debug)]
pub struct Realisation {
    pub(crate) resources: Resources,
    pub(crate) events: Events,
    pub(crate) slots: Slots,
    /// Files that were just fetched, for the step that uses them.
    fetched: Mutex<BTreeMap<Digest, VerifiedObject>>,
    /// Objects of stored results that were written or read in this run.
    verified: Mutex<BTreeMap<Digest, VerifiedObject>>,
    pub(crate) packages: Memo<Arc<UnpackedDeb>>,
    pub(crate) bases: Memo<Arc<BaseSystem>>,
    pub(crate) programs: Memo<Arc<EtcdBinaries>>,
}

/// A step whose result is one object that the lock names: wherever its bytes come from, they are
/// the right ones or none.
pub(crate) trait FixedOutput: Sized {
    /// The object's digest, and its length where that is known.
    fn expected(&self) -> Result<(Digest, Option<u64>), StepError>;

    /// Gets the object, which is not in the store.
    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError>;
}

/// A step whose result is remembered by the store under the step's key.
pub(crate) trait StoredStep: Sized {
    /// What it works on.
    type Inputs;

    /// Asks for what it works on.
    fn inputs(&self, run: &Realisation) -> Result<Self::Inputs, StepError>;

    fn make(&self, inputs: Self::Inputs, run: &Realisation) -> Result<Products, StepError>;
}

/// What a step made: objects and short texts, by name.
#[derive(Debug, Default)]
pub(crate) struct Products {
    objects: BTreeMap<String, StepOutput>,
    values: BTreeMap<String, String>,
}

impl Products {
    pub(crate) fn object(mut self, name: &str, object: &VerifiedObject) -> Self {
        self.objects
            .insert(name.to_owned(), StepOutput::from(object));
        self
    }

    /// Adds a short text.
    pub(crate) fn value(mut self, name: &str, value: impl ToString) -> Self {
        self.values.insert(name.to_owned(), value.to_string());
        self
    }
}

/// How often a result is made again because it cannot be read back: a disk that fails that often
/// will not get better.
const ATTEMPTS: usize = 3;

impl Realisation {
    /// Nothing has been done yet.
    pub(crate) fn new(resources: &Resources, events: &Events) -> Self {
        Self {
            resources: resources.clone(),
            events: events.clone(),
            slots: Slots::new(resources.jobs),
            fetched: Mutex::default(),
            verified: Mutex::default(),
            packages: Memo::default(),
            bases: Memo::default(),
            programs: Memo::default(),
        }
    }

    pub(crate) fn store(&self) -> &Store {
        &self.resources.store
    }

    /// Whether a file that the lock names is in the store; it is not read.
    fn has_file<W: FixedOutput>(&self, step: &StepHandle<W>) -> Result<bool, StepError> {
        let (digest, len) = step.work().expected()?;
        let what = step.name().to_string();
        let expected = ExpectedObject {
            digest,
            len,
            what: &what,
        };
        Ok(self.store().holds(&expected)?)
    }

    /// Sees to it that a file that the lock names is in the store.
    pub(crate) fn ensure_file<W: FixedOutput>(
        &self,
        step: &StepHandle<W>,
    ) -> Result<(), StepError> {
        if !self.has_file(step)? {
            let object = self.obtain(step)?;
            self.hand_over(object);
        }
        Ok(())
    }

    /// A file that the lock names: as it was just fetched, from the store, or from elsewhere.
    pub(crate) fn file<W: FixedOutput>(
        &self,
        step: &StepHandle<W>,
    ) -> Result<VerifiedObject, StepError> {
        let (digest, len) = step.work().expected()?;
        let fetched = self.fetched.lock();
        let fetched = fetched
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&digest);
        if let Some(object) = fetched {
            return Ok(object);
        }
        let what = step.name().to_string();
        let expected = ExpectedObject {
            digest,
            len,
            what: &what,
        };
        match self.store().read(&expected)? {
            Some(object) => Ok(object),
            None => self.obtain(step),
        }
    }

    /// Keeps a file that was just fetched for the step that uses it.
    pub(crate) fn hand_over(&self, object: VerifiedObject) {
        let mut fetched = self.fetched.lock().unwrap_or_else(PoisonError::into_inner);
        fetched.insert(object.digest(), object);
    }

    /// Gets a file that is not in the store, unless another imgbuild does so meanwhile.
    fn obtain<W: FixedOutput>(&self, step: &StepHandle<W>) -> Result<VerifiedObject, StepError> {
        let (digest, len) = step.work().expected()?;
        let what = step.name().to_string();
        let expected = ExpectedObject {
            digest,
            len,
            what: &what,
        };
        if let Some(object) = self.resources.copy_of_input(&expected)? {
            return Ok(object);
        }
        let _lock = self.store().lock(step.key(), &what)?;
        if let Some(object) = self.store().read(&expected)? {
            return Ok(object);
        }
        let obtained = timed(&self.events, step.name(), || W::obtain(step, self));
        obtained.map_err(|error| error.doing(step.name().doing()))
    }

    /// What a step gave: from the store, or by running it. Its objects are there, but not read.
    pub(crate) fn result<W: StoredStep>(
        &self,
        step: &StepHandle<W>,
    ) -> Result<StepResult, StepError> {
        if let Some(result) = self.store().result(step.key())? {
            return Ok(result);
        }
        let make = || {
            let ticket = self.slots.ticket();
            let inputs = step.work().inputs(self)?;
            let name = step.name().to_string();
            // The store's lock first: a thread that waits for another imgbuild's step holds no slot.
            let realised = self.store().realise(step.key(), &name, || {
                let _slot = self.slots.take(ticket);
                let make = || step.work().make(inputs, self);
                let products = timed(&self.events, step.name(), make)?;
                Ok::<_, StepError>(StepResult {
                    what: name.clone(),
                    inputs: step.facts().shown(),
                    outputs: products.objects,
                    values: products.values,
                    signer: None,
                })
            })?;
            Ok(realised.into_result())
        };
        make().map_err(|error: StepError| error.doing(step.name().doing()))
    }

    /// An object that a step gave. One that is missing or damaged is made again.
    pub(crate) fn object<W: StoredStep>(
        &self,
        step: &StepHandle<W>,
        name: &'static str,
    ) -> Result<VerifiedObject, StepError> {
        for _ in 0..ATTEMPTS {
            let result = self.result(step)?;
            if !result.outputs.contains_key(name) {
                let step = step.name().to_string();
                return Err(StepError::Incomplete { step, what: name });
            }
            if let Some(object) = self.verified_output(&result, name)? {
                return Ok(object);
            }
        }
        Err(StepError::KeepsBreaking {
            step: step.name().to_string(),
            what: name,
        })
    }

    /// The digest of an object that a step gave, which is not read.
    pub(crate) fn digest<W: StoredStep>(
        &self,
        step: &StepHandle<W>,
        name: &'static str,
    ) -> Result<Digest, StepError> {
        let result = self.result(step)?;
        let output = result.outputs.get(name);
        output
            .map(|output| output.digest)
            .ok_or_else(|| StepError::Incomplete {
                step: step.name().to_string(),
                what: name,
            })
    }

    fn verified_output(
        &self,
        result: &StepResult,
        name: &str,
    ) -> Result<Option<VerifiedObject>, StepError> {
        let known = {
            let verified = self.verified.lock().unwrap_or_else(PoisonError::into_inner);
            let output = result.outputs.get(name);
            output.and_then(|output| verified.get(&output.digest).cloned())
        };
        if known.is_some() {
            return Ok(known);
        }
        let object = self.store().output(result, name)?;
        if let Some(object) = &object {
            self.remember(object);
        }
        Ok(object)
    }

    fn remember(&self, object: &VerifiedObject) {
        let mut verified = self.verified.lock().unwrap_or_else(PoisonError::into_inner);
        verified.insert(object.digest(), object.clone());
    }

    /// Puts these bytes, one part after the other, into the store as one object. The caller
    /// holds a slot, which others may use while the disk works.
    pub(crate) fn put(&self, parts: &[&[u8]]) -> Result<VerifiedObject, StepError> {
        let mut writer = self.store().writer()?;
        for part in parts {
            writer.write_all(part)?;
        }
        let object = self.slots.meanwhile(|| writer.commit())?;
        self.remember(&object);
        Ok(object)
    }

    /// Puts what `write` writes into the store, as [`Self::put`].
    pub(crate) fn put_with(
        &self,
        write: impl FnOnce(&mut imgbuild_store::SeekWriter) -> Result<(), StepError>,
    ) -> Result<VerifiedObject, StepError> {
        let mut writer = self.store().seek_writer()?;
        write(&mut writer)?;
        let object = self.slots.meanwhile(|| writer.commit())?;
        self.remember(&object);
        Ok(object)
    }
}
