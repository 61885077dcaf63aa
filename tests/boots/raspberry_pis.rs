//! Boots `pi-2node` on QEMU's generic ARM machine, which boots five times faster than its Pi model.
//! `tests/long/boards` uses the Pi models.

use crate::support::vm::board::forms_a_cluster;

#[test]
fn two_32_bit_pis_form_a_cluster() {
    forms_a_cluster("pi-2node", &["controller-0", "controller-1"], None);
}
