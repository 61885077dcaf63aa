//! The state that Debian's tools keep outside of the tree.

use crate::debconf::Debconf;
use crate::dpkg::packages::Packages;
use crate::dpkg::triggers::Triggers;

/// In-memory state that exists while scripts run: dpkg's packages and triggers, and the debconf
/// database. All other Debian tool state is stored in the tree.
#[derive(Clone, Debug, Default)]
pub struct DpkgState {
    pub(crate) packages: Packages,
    pub(crate) triggers: Triggers,
    pub(crate) debconf: Debconf,
}
