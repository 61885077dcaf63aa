//! Everything a script can read or change.

use crate::{Budget, DpkgState, FileSystem, ScriptLimits};
use imgbuild_base::{Arch, Epoch, Tree};

/// The world of a script.
#[derive(Clone, Debug)]
pub struct World {
    /// The tree of files, as the root directory.
    pub files: FileSystem,
    pub state: DpkgState,
    /// The instant that is "now" for the whole run.
    pub now: Epoch,
    pub arch: Arch,
    /// What the running script may still use.
    pub budget: Budget,
}

impl World {
    /// A world around `tree`, in which it is `now`.
    #[must_use]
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
