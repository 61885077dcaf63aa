//! The recipe `pi-2node` on QEMU's generic ARM machine, which boots five times as fast as its model of a Pi.
//! `tests/long/boards` uses the models.

use crate::support::vm::board::forms_a_cluster;

#[test]
fn two_32_bit_pis() {
    forms_a_cluster("pi-2node", &["controller-0", "controller-1"], None);
}
