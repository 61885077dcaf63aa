//! Checks the drivers, firmware and microcode of `hardware = "physical"` with kmod, busybox and
//! iucode_tool.

use super::platforms::{For, assert_has_drivers, unpack};
use crate::support::fixtures::inputs::{assert_says, files_below, own_recipe};
use crate::support::{imgbuild, must, must_fail, repository, scratch};
use std::path::Path;
use std::process::Command;

#[test]
fn image_supports_common_pcs_and_servers() {
    let dir = scratch();
    unpack(&own_recipe(dir.path(), "physical"));
    devices_have_drivers(dir.path());
    listed_modules_exist(dir.path());
    firmware_matches_the_modules(dir.path());
    microcode_precedes_the_initramfs(dir.path());
    assert!(!dir.path().join("initramfs/modules/dummy.ko").exists());
}

#[track_caller]
fn shell(dir: &Path, script: &str) -> String {
    must(Command::new("sh").args(["-euc", script]).current_dir(dir))
}

fn modalias(bus: &str, id: &str, class: &str) -> String {
    if class == "-" {
        return format!("{bus}:{id}");
    }
    let (id, class) = (id.to_uppercase(), class.to_uppercase());
    let (vendor, device) = id.split_once(':').unwrap();
    let (class, sub, protocol) = (&class[..2], &class[2..4], &class[4..]);
    match bus {
        "pci" => {
            format!("pci:v0000{vendor}d0000{device}sv00000000sd00000000bc{class}sc{sub}i{protocol}")
        }
        _ => format!("usb:v{vendor}p{device}d0100dc00dsc00dp00ic{class}isc{sub}ip{protocol}in00"),
    }
}

fn devices_have_drivers(dir: &Path) {
    for line in include_str!("devices.txt").lines().skip(1) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let role = if words[0] == "disk" {
            For::Disk
        } else {
            For::System
        };
        let alias = modalias(words[1], words[2], words[3]);
        assert_has_drivers(dir, &[(line, role, &alias, words[4])]);
    }
}

/// The list's entries are optional, so the build would not notice a wrong name.
fn listed_modules_exist(dir: &Path) {
    let list = fs_err::read_to_string(repository().join("overlays/vm/modules.txt")).unwrap();
    let present = shell(dir, "cat system/lib/modules/*/modules.dep");
    for line in list.lines().filter(|line| line.ends_with("for physical")) {
        let name = line.split(' ').nth(1).unwrap();
        assert!(present.contains(&format!("/{name}.ko")), "{line}");
    }
}

fn firmware_matches_the_modules(dir: &Path) {
    // Debian does not distribute this file, which cards also have in their ROM.
    const OPTIONAL: [&str; 1] = ["renesas_usb_fw.mem"];
    let requested = shell(
        dir,
        "unsquashfs -quiet -no-progress -dest base boot/layers/00-base-* usr/lib/firmware
         find system/usr -name '*.ko*' | xargs /usr/sbin/modinfo -F firmware | sort -u",
    );
    let requested: Vec<&str> = requested
        .lines()
        .filter(|name| !OPTIONAL.contains(name))
        .collect();
    assert!(requested.contains(&"intel/ice/ddp/ice.pkg"));
    let firmware = dir.join("base/usr/lib/firmware");
    let missing: Vec<_> = requested
        .iter()
        .filter(|name| !firmware.join(name).is_file())
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
    assert_eq!(files_below(&firmware).len(), requested.len());
}

fn microcode_precedes_the_initramfs(dir: &Path) {
    let updates = dir.join("early/kernel/x86/microcode");
    let intel = shell(&updates, "/usr/sbin/iucode_tool -tb GenuineIntel.bin -l");
    // The N100, and Haswell, whose file Debian renames.
    assert_says(&intel, &["sig 0x000b06e0", "sig 0x000306c3"]);
    let amd = fs_err::read(updates.join("AuthenticAMD.bin")).unwrap();
    assert!(amd.starts_with(b"DMA\0"));

    let name = "GenuineIntel.bin\0";
    let initrd = fs_err::read(dir.join("boot/initrd.img")).unwrap();
    let at = initrd
        .windows(name.len())
        .position(|bytes| bytes == name.as_bytes());
    assert_eq!((at.unwrap() + name.len()).next_multiple_of(4) % 16, 0);
}

#[test]
fn build_refuses_uses_of_a_missing_subnet() {
    let dir = scratch();
    let recipe = own_recipe(dir.path(), "physical");
    let build = |options: &[&str]| {
        let mut build = imgbuild();
        build
            .arg("build")
            .arg(&recipe)
            .arg("--out")
            .arg(dir.path().join("out"));
        must_fail(build.args(options), 3)
    };
    for format in ["libvirt", "vagrant-libvirt"] {
        assert_says(
            &build(&["--format", format]),
            &["needs all nodes in one subnet"],
        );
    }
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(
        &recipe,
        text + "[[file]]\npath = '/etc/x'\ntemplate = 'x.j2'\n",
    )
    .unwrap();
    for value in [
        "cluster.subnet",
        "cluster.prefix_length",
        "node.host_number",
    ] {
        fs_err::write(dir.path().join("x.j2"), format!("{{{{ {value} }}}}")).unwrap();
        assert_says(&build(&[]), &["the recipe has no `network.subnet`"]);
    }
}
