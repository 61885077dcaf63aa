//! The state that a script can read or modify.

use crate::omissions::{Omission, Omissions};
use crate::{Budget, DpkgState, FileSystem, ScriptLimits};
use imgbuild_base::{Arch, Epoch, Tree};

/// How a script goes on at something that cannot be interpreted. The lock lists the packages with
/// [`Self::Extended`], because leaving out commands would be too slow for every script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ScriptRules {
    /// It stops at a command, and goes on with a warning at a random value.
    Basic,
    /// Commands may be left out, including those that compute with a random value.
    Extended,
}

/// The environment that a script runs against.
#[derive(Clone, Debug)]
pub struct World {
    /// The root file system.
    pub files: FileSystem,
    pub state: DpkgState,
    /// The current time, which is fixed for the whole run.
    pub now: Epoch,
    pub arch: Arch,
    /// The running script's remaining resource budget.
    pub budget: Budget,
    pub(crate) rules: ScriptRules,
    /// `None` while no command may be left out.
    pub(crate) omissions: Option<Omissions>,
    /// The random values that the running script went on without.
    pub(crate) random_draws: Vec<Omission>,
    /// The latest output of date(1).
    pub(crate) printed_time: Option<String>,
}

impl World {
    /// Creates a world from `tree`, with the clock fixed at `now`.
    pub fn new(tree: Tree, now: Epoch, arch: Arch) -> Self {
        Self {
            files: FileSystem::new(tree, now),
            state: DpkgState::default(),
            now,
            arch,
            budget: Budget::new(ScriptLimits::default()),
            rules: ScriptRules::Extended,
            omissions: None,
            random_draws: Vec::new(),
            printed_time: None,
        }
    }
}
