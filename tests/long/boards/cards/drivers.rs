//! Derives the drivers that each board needs from its device tree and the kernel, and checks that
//! they are on the card.
//!
//! `overlays/pi/modules.txt` is a fixed list, so a missing driver would otherwise go unnoticed.

use super::Cards;
use super::device_tree::{Device, devices};
use super::kernel::{Kernel, module_name};
use crate::support::fixtures::inputs::files_below;
use crate::support::{must, tool};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

/// Drivers that a node does not need, each with a justification from its source code. A listed
/// driver is still required if its device is a supplier.
const OPTIONAL: [(&str, &str); 2] = [
    (
        "pwm_bcm2835",
        "drivers/pwm/pwm-bcm2835.c only registers a PWM chip, which stays off until a consumer requests it",
    ),
    (
        "vchiq",
        "vchiq_probe in vchiq_arm.c registers only the firmware's sound and camera services; clocks and power use the mailbox",
    ),
];

/// Generic node names of devices that may be on the path to the boot disk.
const STORAGE: [&str; 3] = ["mmc", "pcie", "usb"];

/// Functions that a module calls to create devices that are not in any device tree
/// (drivers/base/platform.c, drivers/mfd).
const REGISTERS_DEVICES: [&str; 4] = [
    "devm_mfd_add_devices",
    "mfd_add_devices",
    "platform_device_add",
    "platform_device_register_full",
];

/// Functions that a module calls to register a restart handler (kernel/reboot.c,
/// drivers/watchdog/watchdog_core.c).
const REGISTERS_RESTART: [&str; 3] = [
    "devm_register_restart_handler",
    "register_restart_handler",
    "watchdog_set_restart_priority",
];

/// The modules on a card.
struct CardModules {
    layers: BTreeSet<String>,
    initramfs: BTreeSet<String>,
    /// Modules that the initramfs always loads, in load order.
    early: Vec<String>,
}

impl CardModules {
    fn read(boot: &Path) -> Self {
        let layers = files_below(&boot.join("layers"));
        let listing = layers
            .iter()
            .map(|layer| tool("unsquashfs", &["-l", layer.to_str().unwrap()]));
        let cpio = |words: &str| {
            let script = format!("zstd -dc initrd.img | cpio --quiet {words}");
            must(Command::new("sh").args(["-c", &script]).current_dir(boot))
        };
        let names = |listing: String| listing.lines().filter_map(module_name).collect::<Vec<_>>();
        Self {
            layers: listing.flat_map(names).collect(),
            initramfs: BTreeSet::from_iter(names(cpio("-t"))),
            early: names(cpio("-i --to-stdout '*modules/order'")),
        }
    }
}

/// Maps each required module to the reason it is needed.
type Needed = BTreeMap<String, String>;

struct Board<'a> {
    kernel: &'a Kernel,
    devices: BTreeMap<usize, Device>,
}

fn is_storage(device: &Device) -> bool {
    STORAGE.contains(&device.class.as_str())
}

impl Board<'_> {
    fn modules(&self, device: &Device) -> BTreeSet<String> {
        device
            .compatible
            .iter()
            .flat_map(|name| self.kernel.modules_for(name))
            .collect()
    }

    fn has_driver(&self, device: &Device) -> bool {
        // The USB core handles all hubs (drivers/usb/core/hub.c).
        let is_hub = device.class.starts_with("usb") && device.compatible[0].starts_with("usb");
        // CPUs are the parents of their caches, but do not bind to a driver.
        is_hub
            || device.class == "cpu"
            || !self.modules(device).is_empty()
            || device
                .compatible
                .iter()
                .any(|name| self.kernel.contains(name))
    }

    fn is_wanted(&self, device: &Device) -> bool {
        let modules = self.modules(device);
        self.has_driver(device) && !OPTIONAL.iter().any(|(module, _)| modules.contains(*module))
    }

    /// Returns the selected devices and their transitive suppliers.
    fn with_suppliers(&self, select: impl Fn(&Device) -> bool) -> Vec<&Device> {
        let mut open: Vec<usize> = self
            .devices
            .iter()
            .filter(|(_, device)| select(device))
            .map(|(number, _)| *number)
            .collect();
        let mut seen = BTreeSet::new();
        while let Some(number) = open.pop() {
            if seen.insert(number) {
                open.extend(&self.devices[&number].suppliers);
            }
        }
        seen.iter().map(|number| &self.devices[number]).collect()
    }

    /// Returns the drivers for `devices`, the modules in `registered`, and the drivers for any
    /// devices that these modules register in turn.
    fn needed(&self, devices: &[&Device], registered: BTreeSet<String>) -> Needed {
        let mut open: Vec<(String, String)> = registered
            .into_iter()
            .map(|module| (module, "a built-in driver registers its device".to_owned()))
            .collect();
        for device in devices {
            let why = format!("it drives {}", device.compatible[0]);
            open.extend(
                self.modules(device)
                    .into_iter()
                    .map(|module| (module, why.clone())),
            );
            for trigger in &device.led_triggers {
                let modules = self
                    .kernel
                    .modules_with_alias(&format!("ledtrig:{trigger}"));
                open.extend(
                    modules
                        .into_iter()
                        .map(|module| (module, "an LED uses it".to_owned())),
                );
            }
        }
        let mut needed = Needed::new();
        while let Some((module, why)) = open.pop() {
            if needed.contains_key(&module) {
                continue;
            }
            if self.calls(&module, &REGISTERS_DEVICES) {
                let why = format!("{module} registers its device");
                for name in self.kernel.strings_of(&module) {
                    let mut modules = self.kernel.modules_with_alias(&format!("platform:{name}"));
                    modules.remove(&module);
                    open.extend(modules.into_iter().map(|module| (module, why.clone())));
                }
            }
            needed.insert(module, why);
        }
        needed
    }

    fn calls(&self, module: &str, functions: &[&str]) -> bool {
        let strings = self.kernel.strings_of(module);
        functions.iter().any(|function| strings.contains(*function))
    }

    /// Returns the devices that a node needs but the kernel has no driver for. If there are any, no
    /// card can support the board.
    fn unsupported_devices(&self) -> Vec<&str> {
        let used = self.with_suppliers(|device| {
            device.class == "ethernet" || is_storage(device) || self.is_wanted(device)
        });
        used.into_iter()
            .filter(|device| !self.has_driver(device))
            .map(|device| &*device.compatible[0])
            .collect()
    }

    fn faults(&self, card: &CardModules) -> Vec<String> {
        let all = self.with_suppliers(|device| self.is_wanted(device));
        let needed = self.needed(&all, self.kernel.modules_for_built_in_drivers());
        let mut faults: Vec<String> = needed
            .iter()
            .filter(|(module, _)| !card.layers.contains(*module))
            .map(|(module, why)| format!("the layers lack {module}: {why}"))
            .collect();

        let mut early = self.needed(&self.with_suppliers(is_storage), BTreeSet::new());
        // With PSCI, the firmware restarts the board (drivers/firmware/psci/psci.c).
        if !self.devices.values().any(|device| device.class == "psci") {
            if let Some(module) = needed
                .keys()
                .find(|module| self.calls(module, &REGISTERS_RESTART))
            {
                early.insert(module.clone(), "it restarts the board".to_owned());
            } else {
                faults.push("no driver restarts the board".to_owned());
            }
        }
        let absent = early
            .iter()
            .filter(|(module, _)| !card.initramfs.contains(*module));
        faults.extend(absent.map(|(module, why)| format!("the initramfs lacks {module}: {why}")));
        faults.extend(self.late_hub_drivers(card));
        faults
    }

    /// Reports hub drivers that are loaded after the USB controller's driver. A hub driver takes
    /// the hub over from the USB core, which disconnects all downstream devices
    /// (`__usb_bus_reprobe_drivers` in drivers/usb/core/driver.c).
    fn late_hub_drivers(&self, card: &CardModules) -> Vec<String> {
        let position = |module: &String| card.early.iter().position(|early| early == module);
        let mut faults = Vec::new();
        for hub in self
            .devices
            .values()
            .filter(|device| device.class.starts_with("usb"))
        {
            let Some(controller) =
                std::iter::successors(hub.parent, |number| self.devices[number].parent)
                    .map(|number| &self.devices[&number])
                    .find(|device| device.class == "usb")
            else {
                continue;
            };
            for module in self.modules(hub) {
                let is_before =
                    |host: &String| position(&module).is_some_and(|at| Some(at) < position(host));
                if !self.modules(controller).iter().all(is_before) {
                    faults.push(format!(
                        "{module} is loaded after the USB controller's driver"
                    ));
                }
            }
        }
        faults
    }
}

/// Checks every device tree on a recipe's card, and returns the chips for which the kernel lacks
/// drivers.
fn check(recipe: &str, boards: &str) -> BTreeSet<String> {
    let cards = Cards::build(recipe, &[""]);
    let boot = cards.boot(0);
    let card = CardModules::read(&boot);
    let kernel = Kernel::of_lock(&cards.recipe.with_extension("lock"));
    let mut trees = files_below(&boot);
    trees.retain(|path| path.extension().is_some_and(|end| end == "dtb"));
    assert!(trees.len() >= 8, "{trees:?}");

    let mut faults: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    let mut unsupported = BTreeSet::new();
    for tree in &trees {
        let name = tree.file_name().unwrap().to_str().unwrap();
        let board = Board {
            kernel: &kernel,
            devices: devices(tree),
        };
        let without_driver = board.unsupported_devices();
        if without_driver.is_empty() {
            for fault in board.faults(&card) {
                faults.entry(fault).or_default().push(name);
            }
        } else {
            eprintln!("{name}: the kernel has no driver for {without_driver:?}");
            unsupported.insert(name.split('-').next().unwrap().to_owned());
        }
    }
    let report: Vec<String> = faults
        .iter()
        .map(|(fault, trees)| format!("{fault} ({})", trees.join(" ")))
        .collect();
    assert!(report.is_empty(), "{recipe}:\n{}", report.join("\n"));
    let line = format!("\nboards: Raspberry Pi {boards}\n");
    assert!(cards.summary.contains(&line), "{}", cards.summary);
    unsupported
}

/// The card includes the Pi 4 device trees only so that it can boot far enough to reject that
/// board.
#[test]
fn pi_2node_has_drivers_for_its_boards() {
    let unsupported = check("pi-2node", "2, 3 or Zero 2 W (not 4 or 5)");
    assert_eq!(Vec::from_iter(unsupported), ["bcm2711"]);
}

#[test]
fn pi_3node_has_drivers_for_its_boards() {
    let unsupported = check("pi-3node", "3, 4, 400, Zero 2 W or CM4 (not 5)");
    assert_eq!(unsupported, BTreeSet::new());
}

#[test]
fn pi5_3node_has_drivers_for_its_boards() {
    let unsupported = check("pi5-3node", "2 v1.2, 3, 4, 400, 5, Zero 2 W or CM4");
    assert_eq!(unsupported, BTreeSet::new());
}
