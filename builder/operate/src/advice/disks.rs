//! Data disks that a node cannot use. Their space is checked with that of /var.

use super::finding::{Advice, Urgency};
use crate::node::{DiskState, NodeDisk};

pub(super) fn check_state(node: &str, disk: &NodeDisk, recipe: &str) -> Option<Advice> {
    let NodeDisk { name, path, .. } = disk;
    let reboot = format!("`imgbuild reboot {recipe} {node}`");
    let (what, remedy) = match disk.state {
        DiskState::Missing => (
            "is missing",
            format!(
                "attach it, then {reboot}; or start over with a blank disk: `imgbuild replace-disk \
                 {recipe} {node} {name}`"
            ),
        ),
        DiskState::Replaced => (
            "was replaced, but is not in use yet",
            format!("run {reboot}"),
        ),
        // The node reports these as problems, with the reason.
        DiskState::Mounted | DiskState::Failed | DiskState::Unmounted => return None,
    };
    Some(Advice {
        urgency: Urgency::Now,
        finding: format!("the disk {name} of {node} {what}, so nothing can write to {path}"),
        remedy,
    })
}
