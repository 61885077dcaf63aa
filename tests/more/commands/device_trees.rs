//! Whatever a Raspberry Pi has, by the device tree that its kernel gets, the image has the driver for.
//! Which driver that is, the kernel's package says.

use crate::support::fixtures::inputs::{object, packages, recipe_copy};
use crate::support::{
    any_image, extract_boot, imgbuild, must, repository, scratch, shared_store, tool,
};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Drivers that no node needs, with what they are for.
const UNWANTED: [(&str, &str); 15] = [
    ("bcm2835_unicam", "cameras"),
    ("brcmfmac", "Wi-Fi, which a recipe asks for"),
    ("gpio_keys", "the power button"),
    ("hci_uart", "Bluetooth"),
    ("i2c_mux_pinctrl", "the display's name"),
    ("leds_gpio", "lights"),
    ("phy_generic", "a plug that has no switch"),
    ("pisp_be", "cameras"),
    ("pwm_bcm2835", "sound"),
    ("pwm_fan", "a fan that the firmware minds"),
    ("snd_soc_bcm2835_i2s", "sound"),
    ("spi_bcm2835", "add-on boards"),
    ("v3d", "graphics"),
    ("vc4", "graphics"),
    ("vchiq", "the graphics processor's other services"),
];

/// Module names by what devices say they are compatible with, of all modules of a kernel.
struct Drivers(BTreeMap<String, BTreeSet<String>>);

impl Drivers {
    /// Those of the packages that a lock names.
    fn of_lock(lock: &Path) -> Self {
        let root = scratch();
        for package in packages(lock) {
            if package.name.starts_with("linux-") {
                let file = object(&shared_store(), &package.sha256);
                must(
                    Command::new("dpkg-deb")
                        .arg("-x")
                        .arg(file)
                        .arg(root.path()),
                );
            }
        }
        // depmod looks below lib/.
        let usr = root.path().join("usr");
        let modules = usr.join("lib/modules");
        let mut versions = fs_err::read_dir(&modules).unwrap();
        let version = versions.next().unwrap().unwrap().file_name();
        // An index of what is built in is not made here, and not needed.
        must(Command::new("depmod").arg("-b").arg(&usr).arg(&version));
        let text = fs_err::read_to_string(modules.join(&version).join("modules.alias")).unwrap();
        let mut drivers: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for line in text
            .lines()
            .filter_map(|line| line.strip_prefix("alias of:N*T*C"))
        {
            let (compatible, module) = line.split_once(' ').unwrap();
            let compatible = compatible.trim_end_matches("C*").to_owned();
            drivers
                .entry(compatible)
                .or_default()
                .insert(module.to_owned());
        }
        assert!(drivers.len() > 1000, "{} devices are known", drivers.len());
        Self(drivers)
    }

    /// The modules that a board's devices want.
    fn of_board(&self, device_tree: &Path) -> BTreeSet<String> {
        let devices = compatible(device_tree);
        assert!(devices.len() > 30, "{devices:?}");
        let known = devices.iter().filter_map(|device| self.0.get(device));
        known.flatten().cloned().collect()
    }
}

/// What the devices of a device tree are compatible with, but for those that are switched off.
fn compatible(device_tree: &Path) -> BTreeSet<String> {
    let file = device_tree.to_str().unwrap();
    let source = tool("dtc", &["-q", "-I", "dtb", "-O", "dts", file]);
    let words = |line: &str| -> Vec<String> {
        let quoted = line.split('"').skip(1).step_by(2);
        quoted
            .flat_map(|text| text.split("\\0"))
            .map(str::to_owned)
            .collect()
    };
    let mut found = BTreeSet::new();
    // For each node around the line: what it is compatible with, and whether it is on.
    let mut nodes: Vec<(Vec<String>, bool)> = Vec::new();
    for line in source.lines().map(str::trim) {
        if line.ends_with('{') {
            let is_on = nodes.last().is_none_or(|above| above.1);
            nodes.push((Vec::new(), is_on));
        } else if line == "};" {
            let (compatible, is_on) = nodes.pop().unwrap();
            found.extend(compatible.into_iter().filter(|_| is_on));
        } else if let Some(node) = nodes.last_mut() {
            if line.starts_with("compatible = ") {
                node.0 = words(line);
            } else if line.starts_with("status = ") {
                node.1 &= matches!(words(line)[0].as_str(), "okay" | "ok");
            }
        }
    }
    found
}

/// The modules on a boot partition.
fn modules(boot: &Path) -> BTreeSet<String> {
    let layer = fs_err::read_dir(boot.join("layers"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .find(|path: &PathBuf| path.to_str().unwrap().contains("/05-modules-"))
        .unwrap();
    let listing = tool("unsquashfs", &["-l", layer.to_str().unwrap()]);
    let files = listing
        .lines()
        .filter_map(|line| line.rsplit('/').next()?.split_once(".ko"));
    files.map(|(name, _)| name.replace('-', "_")).collect()
}

#[test]
fn every_device_of_a_raspberry_pi_has_its_driver() {
    let mut without = Vec::new();
    for (recipe, boards) in [("pi-3node", 8), ("pi5-3node", 10)] {
        let dir = scratch();
        let file = recipe_copy(dir.path(), recipe);
        let mut build = imgbuild();
        build
            .arg("build")
            .arg(&file)
            .args(["--node", "pi-0", "--out"]);
        must(build.arg(dir.path().join("out")));
        let boot = dir.path().join("boot");
        extract_boot(&any_image(&dir.path().join("out")), &boot);
        let modules = modules(&boot);
        let drivers = Drivers::of_lock(&repository().join(format!("recipes/{recipe}.lock")));
        let mut seen = Vec::new();
        for entry in fs_err::read_dir(&boot).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_none_or(|end| end != "dtb") {
                continue;
            }
            let name = path.file_name().unwrap().to_str().unwrap().to_owned();
            let wanted = drivers.of_board(&path);
            let missing: Vec<&String> = wanted
                .iter()
                .filter(|module| !modules.contains(*module))
                .filter(|module| !UNWANTED.iter().any(|(name, _)| name == module))
                .collect();
            if !missing.is_empty() {
                without.push(format!("{recipe}, {name}: {missing:?}"));
            }
            seen.push(name);
        }
        assert!(seen.len() >= boards, "{recipe}: {seen:?}");
        let is_five = |name: &String| name == "bcm2712-rpi-5-b.dtb";
        assert_eq!(seen.iter().any(is_five), recipe == "pi5-3node", "{seen:?}");
    }
    assert!(without.is_empty(), "{}", without.join("\n"));
}
