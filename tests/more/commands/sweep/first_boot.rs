//! The first boot of a generation that was confirmed without a reboot.

use super::agent::writing;
use super::harness::{Fault, Scenario};
use crate::agent::machine::Machine;
use crate::agent::states::in_first_boot;
use crate::support::nodes::sandbox::BOOT;

const MACHINE: Machine = Machine::Bios;

fn with_states(scenario: Scenario<'_>) -> Scenario<'_> {
    let states = format!("{BOOT}/generations/states");
    writing(MACHINE, scenario)
        // The initramfs would begin the next attempt, which agent/states.rs covers.
        .without(Fault::PowerCut)
        .always(
            "the generation is confirmed or has its fallback",
            &format!("grep -qxE '2 (booted|confirmed 1 [04] 600)' {states}"),
        )
        .result(&format!("cat {states}"))
        .stride(6)
}

#[test]
fn confirming() {
    let node = in_first_boot(MACHINE);
    with_states(Scenario::agent(&node, "watch-boot"))
        .may_fail("systemctl --quiet is-active", "it is asked again")
        .sweep();
    assert!(!node.state().on_trial);
}

#[test]
fn rejecting() {
    let node = in_first_boot(MACHINE);
    with_states(Scenario::agent(&node, "reject-boot")).sweep();
    assert_eq!(node.state().next_to_boot(), 1);
}
