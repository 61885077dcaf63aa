//! Nodes whose only interface is a display: the status it shows and the login it offers.

use crate::support::fixtures::inputs::own_recipe;
use crate::support::vm::boot_slots;
use crate::support::vm::screen::{Pc, boot_error};
use crate::support::{any_image, boot_offset, build, must, scratch};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Builds the `hybrid` recipe with `change` appended and returns the disk.
fn disk(dir: &Path, change: &str) -> PathBuf {
    let recipe = own_recipe(dir, "hybrid");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, text + change).unwrap();
    any_image(&build(recipe.to_str().unwrap(), &dir.join("out")))
}

/// With two node layers, the node reports why it cannot start. Once one is deleted, the screen shows
/// that it is healthy. Pressing Enter opens the console configured in the recipe.
#[test]
fn screen_shows_node_status() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let disk = disk(dir.path(), "");
    let drive = format!("{}@@{}", disk.display(), boot_offset(&disk));
    let mtools = |program: &str, words: &[&str]| {
        must(Command::new(program).args(["-i", &drive]).args(words));
    };
    mtools("mcopy", &["::layers/20-*", "::layers/20-copy.squashfs"]);
    let mut pc = Pc::start(&disk);
    pc.await_text(&["CANNOT START: 2 node layers on", "rebooting in"], 300);
    drop(pc);
    assert!(boot_error(&disk).unwrap().contains("2 node layers on"));

    mtools("mdel", &["::layers/20-copy.squashfs"]);
    let mut pc = Pc::start(&disk);
    let page = [
        " etcd-0 ",
        "cluster hybrid",
        "Addresses     10.43.0.10",
        "System        running",
        "etcd          healthy",
        "Cluster       1 member",
        "Certificates  valid for",
        "Last boot     failed: 2 node layers on",
        "Press Enter to log in.",
    ];
    pc.await_text(&page, 900);
    assert_eq!(boot_error(&disk), None);

    pc.press(&["ret"]);
    pc.await_text(&["#"], 60);
    pc.press(&["e", "c", "h", "o", "spc", "a", "minus", "b", "ret"]);
    pc.await_text(&["\na-b"], 60);
    pc.press(&["e", "x", "i", "t", "ret"]);
    pc.await_text(&page, 120);
}

/// A missing disk that the recipe mounts stops systemd long after the initramfs has finished.
#[test]
fn emergency_mode_reports_its_cause() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let mount = r#"
        [[file]]
        path = "/etc/fstab"
        replace = true
        content = "/dev/vdz /srv ext4 x-systemd.device-timeout=5s 0 0\n"
    "#;
    let disk = disk(dir.path(), mount);
    let mut pc = Pc::start(&disk);
    pc.await_text(
        &["etcd-0 cannot start: systemd is in emergency mode", "vdz"],
        900,
    );
    drop(pc);
    let error = boot_error(&disk).unwrap();
    assert!(
        error.contains("emergency mode") && error.contains("vdz"),
        "{error}"
    );
}

/// A hung systemd stops feeding the hardware watchdog.
#[test]
fn watchdog_detects_a_hung_node() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let hang = r#"
        [[unit]]
        name = "hang.service"
        wanted_by = ["multi-user.target"]
        content = """
        [Unit]
        After=etcd.service
        [Service]
        ExecStart=/bin/sh -c 'echo 1 >/sys/fs/cgroup/init.scope/cgroup.freeze'
        """
    "#;
    let mut pc = Pc::start(&disk(dir.path(), hang));
    pc.await_event("WATCHDOG", 900);
}
