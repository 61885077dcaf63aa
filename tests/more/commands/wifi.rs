//! A Raspberry Pi on Wi-Fi.

use crate::private_inputs::search::{assert_nothing_published, search};
use crate::support::fixtures::inputs::{assert_says, own_recipe, remove_free_space};
use crate::support::{extract_layer, imgbuild, must, must_fail, run, scratch, tool, unsquash};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

#[test]
fn image_has_the_firmware_and_a_private_key() {
    let (dir, out) = (scratch(), scratch());
    let recipe = own_recipe(dir.path(), "wifi");
    remove_free_space(&recipe);

    // The build fails with a missing or invalid passphrase.
    let build = || {
        let mut build = imgbuild();
        build.arg("build").arg(&recipe).arg("--out").arg(out.path());
        build
    };
    let passphrase = dir.path().join("wifi.passphrase");
    let printed = must_fail(&mut build(), 3);
    assert_says(&printed, &["wifi.passphrase", "passphrase_file"]);
    fs_err::write(&passphrase, "short\n").unwrap();
    let printed = must_fail(&mut build(), 3);
    assert_says(&printed, &["it has 5 characters: expected 8 to 63"]);
    assert!(!printed.contains("short"), "{printed}");

    fs_err::write(&passphrase, "correct horse battery \n").unwrap();
    let checked = run(imgbuild().arg("check").arg(&recipe));
    assert_says(
        &String::from_utf8_lossy(&checked.stderr),
        &["ends with a space"],
    );

    // With a valid passphrase, the base has the firmware, regulatory database and wpa_supplicant.
    // The key is in the node layer, readable only by root.
    fs_err::write(&passphrase, "correct horse battery\r\n\r\n").unwrap();
    let shared = std::fs::Permissions::from_mode(0o644);
    fs_err::set_permissions(&passphrase, shared).unwrap();
    let output = run(&mut build());
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    assert_says(&printed, &["warning: other users can read", "chmod 600"]);
    let files = |layer: &str| {
        let layer = extract_layer(out.path(), layer, dir.path());
        must(Command::new("unsquashfs").arg("-lln").arg(layer))
    };
    let base = files("00-base") + &files("05-modules");
    for file in [
        "/usr/sbin/wpa_supplicant",
        "/usr/lib/systemd/system/wpa_supplicant@.service",
        "/usr/lib/firmware/regulatory.db -> /etc/alternatives/regulatory.db",
        "/etc/alternatives/regulatory.db -> /lib/firmware/regulatory.db-debian",
        "/usr/lib/firmware/brcm/brcmfmac43455-sdio.bin",
        "/usr/lib/firmware/brcm/brcmfmac43430-sdio.raspberrypi,3-model-b.txt",
        "/brcmfmac/brcmfmac.ko",
        "/brcmfmac/wcc/brcmfmac-wcc.ko",
    ] {
        assert!(base.contains(file), "no {file} in\n{base}");
    }
    // No firmware symlink dangles.
    for link in base.lines().filter(|line| line.contains("/firmware/brcm/")) {
        if let Some((_, target)) = link.split_once(" -> ") {
            let name = target.rsplit('/').next().unwrap();
            assert!(base.contains(&format!("/{name}\n")), "{link} leads nowhere");
        }
    }
    let own = files("20-n0");
    let config = own
        .lines()
        .find(|line| line.ends_with("/wpa_supplicant-wlan0.conf"));
    assert!(config.unwrap().starts_with("-rw------- 0/0"), "{own}");
    assert_key_stays_private(dir.path(), out.path());

    // QEMU's generic stand-in for a Pi has no radio, which `run` reports.
    let mut run = imgbuild();
    run.arg("run").arg(&recipe).arg("--out").arg(out.path());
    let printed = must_fail(run.args(["--work-dir"]).arg(dir.path().join("lab")), 9);
    assert_says(&printed, &["Wi-Fi, which QEMU does not emulate"]);
}

/// Neither the passphrase nor the key that is derived from it is in anything public.
fn assert_key_stays_private(dir: &Path, out: &Path) {
    let config = tool("wpa_passphrase", &["home", "correct horse battery"]);
    let key = config
        .lines()
        .find_map(|line| line.trim().strip_prefix("psk="))
        .unwrap();
    fs_err::write(dir.join("markers"), format!("correct horse\n{key}\n")).unwrap();
    unsquash(&extract_layer(out, "20-n0", dir), &dir.join("node"));
    assert_says(&search(dir, &["node"]), &["wpa_supplicant-wlan0.conf"]);
    assert_nothing_published(dir, "wifi", "");
}
