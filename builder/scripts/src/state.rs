//! The state that Debian's tools keep outside of the tree.

use crate::debconf::Debconf;
use crate::dpkg::packages::Packages;
use crate::dpkg::triggers::Triggers;

/// dpkg's packages and triggers and debconf's database, as the commands of this crate keep them
/// while scripts run. Everything else that Debian's tools keep is in the tree.
#[derive(Clone, Debug, Default)]
pub struct DpkgState {
    pub(crate) packages: Packages,
    pub(crate) triggers: Triggers,
    pub(crate) debconf: Debconf,
}
