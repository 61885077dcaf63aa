//! Goes from a release archive to a healthy cluster on each distribution listed in the README.

use crate::support::fixtures::fresh_host::{Distribution, NewMachine};
use crate::support::fixtures::inputs::assert_says;
use crate::support::vm::boot_slots;

/// Packages needed for `imgbuild run` and for signing releases.
const PACKAGES: [&str; 3] = ["minisign", "ovmf", "qemu-system-x86"];

fn check_fresh_install(distribution: &Distribution) {
    let machine = NewMachine::install(distribution, &PACKAGES);
    machine.build();
    let output = machine.work(
        "imgbuild release vm-1node --sign-key /key
         imgbuild verify releases/vm-1node --key /key.pub",
    );
    assert_says(&output, &["files and 1 image"]);
    let _turn = boot_slots::machine();
    machine.work("imgbuild run vm-1node --until healthy --timeout 900");
}

#[test]
fn debian_12() {
    check_fresh_install(&Distribution::DEBIAN_12);
}

#[test]
fn debian_13() {
    check_fresh_install(&Distribution::DEBIAN_13);
}

#[test]
fn ubuntu_24_04() {
    check_fresh_install(&Distribution::UBUNTU_24_04);
}
