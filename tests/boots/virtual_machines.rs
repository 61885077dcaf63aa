//! Boots `vm-3node`. `tests/long/platforms` boots clusters on other platforms.

use crate::support::vm::platform::recipe_forms_a_cluster;

/// UEFI, SCSI disks and no display, on a routed-only network that drops packets larger than its
/// MTU.
#[test]
fn on_google() {
    recipe_forms_a_cluster("google", "vm-3node", &["etcd-0", "etcd-1", "etcd-2"]);
}
