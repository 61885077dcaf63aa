//! Steps: units of work whose results can be cached because all their inputs are known in advance.

use crate::identity::{StepFacts, StepHandle, StepKind, StepView};
use crate::realise::StepError;
use crate::realise::realisation::{FixedOutput, Realisation};
use imgbuild_base::Digest;
use imgbuild_debian::lock::LockedPackage;
use imgbuild_store::StepKey;
use std::fmt::Debug;

/// A unit of work. Its fields hold everything needed to run it, including typed handles to its
/// inputs. The result must not contain secrets, since it may be stored and published.
pub trait Step: Debug + Send + Sync + Sized + 'static {
    const KIND: StepKind;

    /// Returns [`Self::KIND`]. Override this if the label depends on the step.
    fn kind(&self) -> StepKind {
        Self::KIND
    }

    /// Records every parameter and input that determines the result, apart from the kind.
    fn describe(&self, facts: &mut StepFacts);

    /// Returns how the result is kept in the local store.
    fn stored_as(&self) -> StoredAs {
        StoredAs::Result
    }

    /// Returns the Debian package that this step downloads, if any. Packages are fetched in one
    /// batch while other steps run.
    fn package(&self) -> Option<&LockedPackage> {
        None
    }

    /// Runs the step, unless another imgbuild process has already done so.
    ///
    /// # Errors
    /// Fails if the step or one of its inputs fails.
    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError>;
}

/// The form in which a step's result is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoredAs {
    /// An object whose digest is pinned in the lock.
    Object {
        digest: Digest,
        len: Option<u64>,
    },
    /// As the object named in the lock, or as an equivalent object recorded under `key`.
    ObjectOrEquivalent {
        digest: Digest,
        key: StepKey,
    },
    /// A result indexed by the step's key.
    Result,
    Nothing,
}

impl StoredAs {
    /// Returns the object that the lock pins for a step.
    pub(crate) fn locked_object(step: &impl FixedOutput) -> Self {
        match step.expected() {
            Ok((digest, len)) => Self::Object { digest, len },
            // The toolchain does not run on this machine.
            Err(_) => Self::Nothing,
        }
    }
}

/// A type-erased [`StepHandle`] of any [`Step`].
pub trait SharedStep: Debug + Send + Sync {
    /// Returns the step's name, key, facts and cost.
    fn view(&self) -> StepView<'_>;

    /// See [`Step::stored_as`].
    fn stored_as(&self) -> StoredAs;

    /// See [`Step::run`].
    fn run(&self, run: &Realisation) -> Result<(), StepError>;

    /// See [`Step::package`].
    fn package(&self) -> Option<&LockedPackage>;
}

impl<S: Step> SharedStep for StepHandle<S> {
    fn view(&self) -> StepView<'_> {
        self.view()
    }

    fn stored_as(&self) -> StoredAs {
        self.work().stored_as()
    }

    fn run(&self, run: &Realisation) -> Result<(), StepError> {
        S::run(self, run)
    }

    fn package(&self) -> Option<&LockedPackage> {
        self.work().package()
    }
}
