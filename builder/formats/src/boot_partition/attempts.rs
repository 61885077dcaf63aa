//! Boot attempt counters, as recorded by the boot loaders.

/// The number of boot attempts that a generation has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BootAttempts {
    /// It was confirmed as healthy.
    Unlimited,
    /// The generation is on trial. With no attempts left, it is either running now or has failed.
    Some(u32),
}

/// The boot selection for GRUB or a Raspberry Pi, neither of which has per-generation entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Choice {
    /// The last generation that was confirmed as healthy.
    pub good: u32,
    /// The generation on trial, or `good` if there is none.
    pub next: u32,
    /// Remaining boot attempts for `next`.
    pub tries: u32,
    /// Time limit for `next` to become healthy.
    pub trial_seconds: Option<u64>,
}

impl Choice {
    /// Selects `generation` without a trial.
    pub const fn confirmed(generation: u32) -> Self {
        Self {
            good: generation,
            next: generation,
            tries: 0,
            trial_seconds: None,
        }
    }

    /// Returns the remaining boot attempts for `good` and, if different, `next`.
    pub fn attempts(&self) -> impl Iterator<Item = (u32, BootAttempts)> + use<> {
        let trial = (self.next != self.good).then_some((self.next, BootAttempts::Some(self.tries)));
        std::iter::once((self.good, BootAttempts::Unlimited)).chain(trial)
    }
}
