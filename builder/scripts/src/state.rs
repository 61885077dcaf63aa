//! The state that Debian's tools keep outside of the tree.

use crate::debconf::Debconf;
use crate::dpkg::packages::Packages;
use crate::dpkg::triggers::Triggers;
use imgbuild_base::AccountIds;
use std::collections::BTreeSet;

/// In-memory state that exists while scripts run: dpkg's packages and triggers, and the debconf
/// database. All other Debian tool state is stored in the tree.
#[derive(Clone, Debug, Default)]
pub struct DpkgState {
    pub(crate) packages: Packages,
    pub(crate) triggers: Triggers,
    pub(crate) debconf: Debconf,
    pub(crate) pinned_ids: AccountIds,
    pub(crate) manager: ServiceManager,
}

/// The state of the simulated systemd.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServiceManager {
    /// Whether the current script sees a booted system.
    pub(crate) is_running: bool,
    /// Units that scripts have started and not stopped.
    pub(crate) started: BTreeSet<String>,
}
