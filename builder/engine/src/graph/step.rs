//! What a step is: work whose result can be kept, since everything that decides it is known before.

use super::facts::Facts;
use super::handle::{StepHandle, StepView};
use super::kind::Kind;
use crate::realise::StepError;
use crate::realise::realisation::{FixedOutput, Realisation};
use imgbuild_base::Digest;
use imgbuild_store::StepKey;
use std::any::Any;
use std::fmt::Debug;

/// Work that a step does: its fields are all that running it takes, and its inputs are named by
/// fields of their own types. Its result holds nothing secret: it may be stored and published.
pub trait Step: Debug + Send + Sync + Sized + 'static {
    /// What sort of work it is.
    const KIND: Kind;

    /// [`Self::KIND`], with another label where that depends on the step.
    fn kind(&self) -> Kind {
        Self::KIND
    }

    /// Says everything that decides the result, besides the kind: parameters and inputs.
    fn describe(&self, facts: &mut Facts);

    /// How the store keeps the result on this machine.
    fn stored_as(&self) -> StoredAs {
        StoredAs::Result
    }

    /// Does the work, unless another imgbuild has done so meanwhile.
    ///
    /// # Errors
    /// When it or one of its inputs fails.
    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError>;
}

/// How the store keeps a step's result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoredAs {
    /// As an object that the lock names.
    Object {
        digest: Digest,
        len: Option<u64>,
    },
    /// As the object that the lock names, or as an equivalent one that is recorded under `key`.
    ObjectOrEquivalent {
        digest: Digest,
        key: StepKey,
    },
    /// Under the step's key.
    Result,
    Nothing,
}

impl StoredAs {
    /// The object that the lock names for a step.
    pub(crate) fn locked_object(step: &impl FixedOutput) -> Self {
        match step.expected() {
            Ok((digest, len)) => Self::Object { digest, len },
            // A compiler that does not run on this machine.
            Err(_) => Self::Nothing,
        }
    }
}

/// A step of a graph, whatever it does: a [`StepHandle`] of a [`Step`].
pub trait SharedStep: Debug + Send + Sync {
    /// What can be said of every step.
    fn view(&self) -> StepView<'_>;

    /// See [`Step::stored_as`].
    fn stored_as(&self) -> StoredAs;

    /// See [`Step::run`].
    ///
    /// # Errors
    /// When the step or one of its inputs fails.
    fn run(&self, run: &Realisation) -> Result<(), StepError>;

    /// The [`Step`] itself, for code that treats one type of step specially.
    fn work(&self) -> &dyn Any;
}

impl<S: Step> SharedStep for StepHandle<S> {
    fn view(&self) -> StepView<'_> {
        self.view()
    }

    fn stored_as(&self) -> StoredAs {
        Self::work(self).stored_as()
    }

    fn run(&self, run: &Realisation) -> Result<(), StepError> {
        S::run(self, run)
    }

    fn work(&self) -> &dyn Any {
        Self::work(self)
    }
}
