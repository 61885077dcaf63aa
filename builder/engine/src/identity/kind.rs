//! Step kinds.

/// A category of step. Steps of one kind are counted and displayed together. Each kind is defined
/// next to its step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StepKind {
    /// Name used in `graph`, `why` and the store.
    pub(crate) name: &'static str,
    /// Bump this when the same parameters and inputs would produce different bytes. That
    /// invalidates all stored results of this kind, so an upgraded imgbuild never uses stale ones.
    pub(crate) version: u32,
    /// Progress messages, as gerund phrases: one for all steps of this kind, and one for a single
    /// step, with `{}` for its subject.
    pub(crate) doing: (&'static str, &'static str),
    pub(crate) kept: ResultStorage,
    /// Whether results are worth sharing with other machines, because they are slow to build or are
    /// part of an image.
    pub(crate) is_shared: bool,
}

/// The location in which a step's results are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResultStorage {
    Store,
    /// Not persisted. Recomputed whenever a dependent step runs.
    Memory,
    /// In the output directory.
    Output,
}

impl StepKind {
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// Returns the progress message for all steps of this kind.
    pub const fn progress_message(self) -> &'static str {
        self.doing.0
    }

    /// Returns the store's name for this kind.
    pub const fn store_kind(self) -> imgbuild_store::StepKind {
        imgbuild_store::StepKind::known(self.name)
    }

    pub const fn is_shared(self) -> bool {
        self.is_shared
    }

    pub const fn kept(self) -> ResultStorage {
        self.kept
    }
}
