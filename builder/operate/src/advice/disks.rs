//! Data disks that a node cannot use. Their space is checked with that of /var.

use super::cure::CureOrder;
use super::finding::{Advice, Urgency};
use crate::node::{DiskState, NodeDisk};

pub(super) fn check_state(node: &str, disk: &NodeDisk, recipe: &str) -> Option<Advice> {
    let NodeDisk { name, path, .. } = disk;
    let reboot = format!("`imgbuild reboot {recipe} {node}`");
    let (what, cure, remedy) = match disk.state {
        DiskState::Missing => (
            "is missing",
            CureOrder::Space.act(format!("attach the disk {name} to {node}, and reboot it")),
            format!(
                "attach it, then {reboot}; or start over with a blank disk: `imgbuild replace-disk \
                 {recipe} {node} {name}`"
            ),
        ),
        DiskState::Replaced => (
            "was replaced, but is not in use yet",
            CureOrder::Space.run(format!("reboot NAME {node}")),
            format!("run {reboot}"),
        ),
        // The node reports these as problems, with the reason.
        DiskState::Mounted | DiskState::Failed | DiskState::Unmounted => return None,
    };
    Some(Advice {
        urgency: Urgency::Now(cure),
        finding: format!("the disk {name} of {node} {what}, so nothing can write to {path}"),
        remedy,
    })
}
