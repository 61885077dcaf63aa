//! Versions of the rules that turn a recipe into files.

/// The value of `cluster.edition`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Edition {
    /// Set by the recipe.
    First,
    /// Implied by an older lock, so the next `imgbuild lock` ends it.
    FirstByLock,
    #[default]
    Second,
}

impl Edition {
    pub(crate) const KEY: &str = "cluster.edition";

    /// The end of a warning about a result that depends on the edition.
    pub const ADVICE: &str = "`imgbuild lock` switches to edition 2; set `edition = 1` in [cluster] to \
                              keep the old behaviour, or `edition = 2` to switch now";

    pub const fn is_first(self) -> bool {
        !matches!(self, Self::Second)
    }

    /// Whether to warn of results that differ in the current edition.
    pub const fn warns_about_changes(self) -> bool {
        matches!(self, Self::FirstByLock)
    }
}
