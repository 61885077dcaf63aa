//! Clusters in the machines that differ most from the lab's own: old devices and a BIOS, and a network that
//! only routes. All others are in `tests/endurance`.

use crate::support::platform::{forms_a_cluster, recipe_forms_a_cluster};

/// A BIOS, SATA, a card of Intel's, no serial port.
#[test]
fn on_virtualbox() {
    forms_a_cluster("virtualbox");
}

/// UEFI, SCSI, no screen; a network that delivers by address, and loses large packets. This is the
/// cluster of `make test`, so it is the whole recipe.
#[test]
fn on_google() {
    recipe_forms_a_cluster("google", "vm-3node", &["etcd-0", "etcd-1", "etcd-2"]);
}
