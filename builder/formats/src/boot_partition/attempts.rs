//! Boot attempts, as the boot loaders record them.

/// The number of times that a generation may still be booted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BootAttempts {
    /// It was confirmed as healthy.
    Unlimited,
    /// It is on trial. With no attempts left, it is either running now or has failed.
    Some(u32),
}

/// The boot selection of GRUB or a Raspberry Pi, which have no entry for each generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Choice {
    /// The last generation that was confirmed as healthy.
    pub good: u32,
    /// The generation on trial, or `good` if there is none.
    pub next: u32,
    /// The boot attempts that `next` has left.
    pub tries: u32,
    /// The time that `next` has to become healthy.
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

    /// The boot attempts of the one or two generations that it names.
    pub fn attempts(&self) -> impl Iterator<Item = (u32, BootAttempts)> + use<> {
        let trial = (self.next != self.good).then_some((self.next, BootAttempts::Some(self.tries)));
        std::iter::once((self.good, BootAttempts::Unlimited)).chain(trial)
    }
}
