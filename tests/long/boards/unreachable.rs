//! The report on the card of a Raspberry Pi that boots, but cannot be reached.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::qemu::ChangedQemu;
use crate::support::{imgbuild, must, run, scratch};
use std::path::Path;
use std::time::Duration;

/// Returns the output of `inspect`, once the running node has written its report.
pub(super) fn await_boot_report(disk: &Path) -> String {
    let deadline = Deadline::after_secs(1500);
    loop {
        let text = String::from_utf8(run(imgbuild().arg("inspect").arg(disk)).stdout).unwrap();
        if text.contains("Certificates") {
            return text;
        }
        assert!(!deadline.has_passed(), "{text}");
        std::thread::sleep(Duration::from_secs(10));
    }
}

/// Boots a Pi's card with QEMU's arguments changed by `script`, and cuts its power after the report.
fn assert_reported(options: &[&str], script: &str, expected: &[&str]) {
    let _slot = boot_slots::machine();
    let (dir, work) = (scratch(), scratch());
    let unit = r#"unit = [{ name = "app.service", wanted_by = ["multi-user.target"], content = """
[Service]
ExecStart=/bin/sh -c 'echo password; exit 1'""" }]"#;
    let recipe = recipe_without_etcd(dir.path(), "pi-2node", &[unit]);
    let qemu = ChangedQemu::with_script("qemu-system-arm", script);
    let out = dir.path().join("out");
    let mut cluster = Cluster::start_by(qemu.imgbuild(), work.path(), &recipe, &out, options);
    cluster.await_console("n0", 0, "imgbuild: node=", 1500);
    let disk = cluster.disk("n0");
    await_boot_report(&disk);
    cluster.ask_lab(&["power-off", "n0"]);

    let full = must(imgbuild().arg("inspect").arg(&disk));
    let to_send = must(imgbuild().args(["inspect", "--report"]).arg(&disk));
    eprintln!("{full}\n{to_send}");
    assert_says(&full, &["cluster pi-2node", "Addresses"]);
    assert!(!to_send.contains("pi-2node") && !to_send.contains("192.168."));
    for text in [full, to_send] {
        assert_says(&text, &["armv7l", "app.service has failed"]);
        assert_says(&text, expected);
        assert!(!text.contains("password"));
    }
    cluster.quit();
}

#[test]
fn card_reports_a_missing_network_card() {
    assert_reported(
        &["--machine", "board"],
        r#"set -- "${@/usb-net,*/usb-kbd}""#,
        &["Model: Raspberry Pi 2", "it found no network card"],
    );
}

/// On QEMU's generic machine: on a busy host, the Pi 2 model finds its network card too late.
#[test]
fn card_reports_a_wrong_subnet() {
    assert_reported(
        &[],
        r#"set -- "${@/,netdev=net0/,netdev=lan}" -netdev user,id=lan,restrict=on,net=10.9.0.0/24"#,
        &[
            "eth0, driver virtio_net, link up",
            "no machine in its subnet answers",
        ],
    );
}
