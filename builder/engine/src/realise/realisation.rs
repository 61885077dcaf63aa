//! The state of one run over the steps, and how each step gets its result.
//!
//! Results are requested by step. [`Realisation::read_output`] and similar methods get them from
//! memory, from the store or by running the step, which requests its inputs the same way. A result
//! that turns out to be missing or corrupt is therefore rebuilt on the spot, along with any inputs
//! it needs.
//!
//! A step never waits for another step or another imgbuild process while holding one of the
//! [`CpuSlots`], because its inputs are complete before it takes a slot.

use super::error::StepError;
use super::memo::Memo;
use super::slots::CpuSlots;
use crate::identity::StepHandle;
use crate::realise::timing::run_timed;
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
    pub(crate) slots: CpuSlots,
    /// Freshly downloaded files, held for the step that uses them.
    fetched: Mutex<BTreeMap<Digest, VerifiedObject>>,
    /// Result objects already written or verified in this run.
    verified: Mutex<BTreeMap<Digest, VerifiedObject>>,
    pub(crate) packages: Memo<Arc<UnpackedDeb>>,
    pub(crate) bases: Memo<Arc<BaseSystem>>,
    pub(crate) programs: Memo<Arc<EtcdBinaries>>,
}

/// A step whose result is a single object pinned in the lock. The bytes are verified, so their
/// origin does not matter.
pub(crate) trait FixedOutput: Sized {
    /// Returns the object's digest and, if known, its length.
    fn expected(&self) -> Result<(Digest, Option<u64>), StepError>;

    /// Fetches the object when it is missing from the store.
    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError>;
}

/// A step whose result is stored under the step's key.
pub(crate) trait StoredStep: Sized {
    /// The step's loaded inputs.
    type Inputs;

    /// Loads the step's inputs, building them if needed.
    fn inputs(&self, run: &Realisation) -> Result<Self::Inputs, StepError>;

    fn make(&self, inputs: Self::Inputs, run: &Realisation) -> Result<StepProducts, StepError>;
}

/// A step's outputs: objects and short text values, by name.
#[derive(Debug, Default)]
pub(crate) struct StepProducts {
    objects: BTreeMap<String, StepOutput>,
    values: BTreeMap<String, String>,
}

impl StepProducts {
    pub(crate) fn with_object(mut self, name: &str, object: &VerifiedObject) -> Self {
        self.objects
            .insert(name.to_owned(), StepOutput::from(object));
        self
    }

    /// Adds a short text value.
    pub(crate) fn with_value(mut self, name: &str, value: impl ToString) -> Self {
        self.values.insert(name.to_owned(), value.to_string());
        self
    }
}

/// Maximum number of attempts to build a result and read it back. A disk that fails this often is
/// unlikely to recover.
const ATTEMPTS: usize = 3;

impl Realisation {
    pub(crate) fn new(resources: &Resources, events: &Events) -> Self {
        Self {
            resources: resources.clone(),
            events: events.clone(),
            slots: CpuSlots::new(resources.jobs),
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

    /// Whether a pinned file is in the store. Does not read it.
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

    /// Ensures that a pinned file is in the store.
    pub(crate) fn ensure_file<W: FixedOutput>(
        &self,
        step: &StepHandle<W>,
    ) -> Result<(), StepError> {
        if !self.has_file(step)? {
            let object = self.fetch_missing(step)?;
            self.hold_download(object);
        }
        Ok(())
    }

    /// Returns a pinned file from this run's downloads or the store, fetching it if needed.
    pub(crate) fn pinned_file<W: FixedOutput>(
        &self,
        step: &StepHandle<W>,
    ) -> Result<VerifiedObject, StepError> {
        let (digest, len) = step.work().expected()?;
        let fetched = self
            .fetched
            .lock()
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
            None => self.fetch_missing(step),
        }
    }

    /// Holds a freshly downloaded file for the step that uses it.
    pub(crate) fn hold_download(&self, object: VerifiedObject) {
        let mut fetched = self.fetched.lock().unwrap_or_else(PoisonError::into_inner);
        fetched.insert(object.digest(), object);
    }

    /// Fetches a file that is missing from the store, unless another imgbuild process gets it
    /// first.
    fn fetch_missing<W: FixedOutput>(
        &self,
        step: &StepHandle<W>,
    ) -> Result<VerifiedObject, StepError> {
        let (digest, len) = step.work().expected()?;
        let what = step.name().to_string();
        let expected = ExpectedObject {
            digest,
            len,
            what: &what,
        };
        if let Some(object) = self.resources.copy_input(&expected)? {
            return Ok(object);
        }
        let _lock = self.store().lock(step.key(), &what)?;
        if let Some(object) = self.store().read(&expected)? {
            return Ok(object);
        }
        let obtained = run_timed(&self.events, step.name(), || W::obtain(step, self));
        obtained.map_err(|error| error.with_context(step.name().progress_message()))
    }

    /// Returns a step's result, running the step if it is not stored. The result's objects exist
    /// but are not read.
    pub(crate) fn step_result<W: StoredStep>(
        &self,
        step: &StepHandle<W>,
    ) -> Result<StepResult, StepError> {
        if let Some(result) = self.store().result(step.key())? {
            return Ok(result);
        }
        let make = || {
            let ticket = self.slots.next_ticket();
            let inputs = step.work().inputs(self)?;
            let name = step.name().to_string();
            // Take the store lock first, so that no slot is held while waiting for another imgbuild
            // process.
            let realised = self.store().realise(step.key(), &name, || {
                let _slot = self.slots.acquire(ticket);
                let make = || step.work().make(inputs, self);
                let products = run_timed(&self.events, step.name(), make)?;
                Ok::<_, StepError>(StepResult {
                    what: name.to_owned().clone(),
                    inputs: step.facts().display_values(),
                    outputs: products.objects,
                    values: products.values,
                    signer: None,
                })
            })?;
            Ok(realised.into_result())
        };
        make().map_err(|error: StepError| error.with_context(step.name().progress_message()))
    }

    /// Reads one of a step's output objects, rebuilding it if it is missing or corrupt.
    pub(crate) fn read_output<W: StoredStep>(
        &self,
        step: &StepHandle<W>,
        name: &str,
    ) -> Result<VerifiedObject, StepError> {
        for _ in 0..ATTEMPTS {
            let result = self.step_result(step)?;
            if !result.outputs.contains_key(name) {
                let step = step.name().to_string();
                return Err(StepError::Incomplete {
                    step,
                    what: name.to_owned(),
                });
            }
            if let Some(object) = self.verified_output(&result, name)? {
                return Ok(object);
            }
        }
        Err(StepError::KeepsBreaking {
            step: step.name().to_string(),
            what: name.to_owned(),
        })
    }

    /// Returns the digest of one of a step's output objects without reading it.
    pub(crate) fn output_digest<W: StoredStep>(
        &self,
        step: &StepHandle<W>,
        name: &'static str,
    ) -> Result<Digest, StepError> {
        let result = self.step_result(step)?;
        let output = result.outputs.get(name);
        output
            .map(|output| output.digest)
            .ok_or_else(|| StepError::Incomplete {
                step: step.name().to_string(),
                what: name.to_owned(),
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
            self.remember_verified(object);
        }
        Ok(object)
    }

    fn remember_verified(&self, object: &VerifiedObject) {
        let mut verified = self.verified.lock().unwrap_or_else(PoisonError::into_inner);
        verified.insert(object.digest(), object.clone());
    }

    /// Stores the concatenation of `parts` as one object. The caller must hold a slot, which is
    /// released while waiting for the disk.
    pub(crate) fn store_parts(&self, parts: &[&[u8]]) -> Result<VerifiedObject, StepError> {
        let mut writer = self.store().writer()?;
        for part in parts {
            writer.write_all(part)?;
        }
        let object = self.slots.release_while(|| writer.commit())?;
        self.remember_verified(&object);
        Ok(object)
    }

    /// Like [`Self::store_parts`], but stores the output of `write`.
    pub(crate) fn store_with(
        &self,
        write: impl FnOnce(&mut imgbuild_store::SeekWriter) -> Result<(), StepError>,
    ) -> Result<VerifiedObject, StepError> {
        let mut writer = self.store().seek_writer()?;
        write(&mut writer)?;
        let object = self.slots.release_while(|| writer.commit())?;
        self.remember_verified(&object);
        Ok(object)
    }
}
