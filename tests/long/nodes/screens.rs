//! Nodes that have a screen and nothing else: what it shows, and what one can do there.

use crate::support::fixtures::inputs::own_recipe;
use crate::support::vm::boot_slots;
use crate::support::vm::screen::{Pc, boot_error};
use crate::support::{any_image, boot_offset, build, must, scratch};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The built disk of the recipe `hybrid`, changed, with space for the state partition.
fn disk(dir: &Path, change: &str) -> PathBuf {
    let recipe = own_recipe(dir, "hybrid");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, text + change).unwrap();
    let disk = any_image(&build(recipe.to_str().unwrap(), &dir.join("out")));
    let file = fs_err::OpenOptions::new().write(true).open(&disk).unwrap();
    file.set_len(1 << 30).unwrap();
    disk
}

/// Without its layer a node says what is missing. With the layer, which a laptop has copied to its disk, it
/// becomes healthy, and the screen shows that. Whoever presses Enter there gets what the recipe offers.
#[test]
fn a_screen_shows_how_a_node_is() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let disk = disk(dir.path(), "");
    let drive = format!("{}@@{}", disk.display(), boot_offset(&disk));
    let mtools = |program: &str, words: &[&str]| {
        must(Command::new(program).args(["-i", &drive]).args(words));
    };
    let layers = dir.path().join("layers");
    fs_err::create_dir(&layers).unwrap();
    mtools("mcopy", &["::layers/20-*", layers.to_str().unwrap()]);
    mtools("mdel", &["::layers/20-*"]);
    let mut pc = Pc::start(&disk);
    pc.await_text(&["CANNOT START: no node layer on", "rebooting in"], 300);
    drop(pc);
    assert!(boot_error(&disk).unwrap().contains("no node layer on"));

    let layer = fs_err::read_dir(&layers).unwrap().next().unwrap().unwrap();
    mtools("mcopy", &[layer.path().to_str().unwrap(), "::layers/"]);
    let mut pc = Pc::start(&disk);
    let page = [
        " etcd-0 ",
        "cluster hybrid",
        "Addresses     10.43.0.10",
        "System        running",
        "etcd          healthy",
        "Cluster       1 member",
        "Certificates  valid for",
        "Last boot     failed: no node layer on",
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

/// A disk of the recipe's that is not there stops systemd long after the initramfs.
#[test]
fn a_system_in_emergency_mode_says_why() {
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

/// A systemd that hangs does not feed the hardware's watchdog any more.
#[test]
fn a_watchdog_notices_that_a_node_hangs() {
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
