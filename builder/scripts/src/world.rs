//! The state that a script can read or modify.

use crate::{Budget, DpkgState, FileSystem, ScriptLimits};
use imgbuild_base::{Arch, Epoch, Tree};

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
        }
    }
}
