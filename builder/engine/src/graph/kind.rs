//! The kinds of steps.

use imgbuild_store::StepKind;

/// A sort of work. Steps of one kind are counted and shown together; each kind is stated beside its step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Kind {
    /// Its name in `graph`, `why` and the store.
    pub(crate) name: &'static str,
    /// Increased when the same parameters and inputs would give different bytes: every stored result of
    /// the kind is stale then, so that an upgraded imgbuild does not use what it would not make.
    pub(crate) version: u32,
    /// What steps do, as a gerund with its object: all of this kind together, and one, where `{}` stands
    /// for its subject.
    pub(crate) doing: (&'static str, &'static str),
    pub(crate) kept: ResultStorage,
    /// Whether results are worth sharing with other machines: those that take long to make, or that
    /// images consist of.
    pub(crate) is_shared: bool,
}

/// Where results are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResultStorage {
    Store,
    /// Nowhere: made again when something that needs it is made.
    Memory,
    /// In the output directory.
    Output,
}

impl Kind {
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// What steps of this kind do, all together.
    pub const fn doing(self) -> &'static str {
        self.doing.0
    }

    /// The kind as the store names it.
    pub const fn store_kind(self) -> StepKind {
        StepKind::known(self.name)
    }

    pub const fn is_shared(self) -> bool {
        self.is_shared
    }

    pub const fn kept(self) -> ResultStorage {
        self.kept
    }
}
