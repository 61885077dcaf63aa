//! Boot errors on a machine that only has a display.

use crate::support::vm::boot_slots;
use crate::support::vm::screen::{Pc, boot_error};
use crate::support::{any_image, boot_offset, build, must, scratch};
use std::process::Command;

/// An image with two node layers cannot boot. The reason is shown on the
/// screen and written to the partition that a laptop can read.
#[test]
fn boot_failure_is_reported_without_a_serial_port() {
    let _turn = boot_slots::machine();
    let out = scratch();
    build("tests/recipes/hybrid.toml", out.path());
    let disk = any_image(out.path());
    let drive = format!("{}@@{}", disk.display(), boot_offset(&disk));
    must(Command::new("mcopy").args(["-i", &drive, "::layers/20-*", "::layers/20-copy.squashfs"]));
    assert_eq!(boot_error(&disk), None);

    let mut pc = Pc::start(&disk);
    pc.await_text(
        &["CANNOT START: 2 node layers on /dev/vda", "rebooting in"],
        300,
    );
    drop(pc);
    let error = boot_error(&disk).unwrap();
    assert!(
        error.starts_with("This node cannot start:\r\n\r\n2 node layers on /dev/vda"),
        "{error}"
    );
}
