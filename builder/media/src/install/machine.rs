//! Checks that a node could boot on a machine and reach its network, before the disk is written.

use super::cards::{NetworkCard, NetworkCards};
use super::ssh::RescueSystem;
use imgbuild_base::{AnyError, Arch, Failure, Untrusted};
use imgbuild_recipe::resolved::{Addressing, CpuVendor, Firmware, ImageSpec, Node};
use imgbuild_system::Drivers;
use imgbuild_system::kmod::canonical_name;
use std::net::IpAddr;

const SCRIPT: &str = include_str!("../../../../overlays/install/machine");

/// The hardware and network settings that a rescue system reports.
#[derive(Debug, Default)]
pub struct RemoteMachine {
    /// As `uname -m` prints it.
    arch: String,
    is_uefi: bool,
    /// False in a virtual machine, which cannot load microcode.
    is_intel: bool,
    devices: Vec<Device>,
    /// Without wireless ones.
    cards: Vec<NetworkCard>,
    /// Each with its interface.
    addresses: Vec<(IpAddr, String)>,
    gateways: Vec<(IpAddr, String)>,
}

/// A device on the path to a disk or network card.
#[derive(Debug)]
struct Device {
    /// The name of that disk or card.
    leads_to: String,
    /// The rescue system's driver.
    module: String,
    modalias: String,
}

fn device_error(text: String, hint: impl Into<String>) -> Result<(), AnyError> {
    Err(Failure::Device.error(text).hint(hint))
}

impl RemoteMachine {
    pub fn query(system: &RescueSystem) -> Result<Self, AnyError> {
        let output = system.run_script(SCRIPT, &[])?;
        if !output.status.success() {
            return Err(system.script_error(&output));
        }
        Ok(Self::parse(&String::from_utf8_lossy(&output.stdout)))
    }

    fn parse(text: &str) -> Self {
        let mut machine = Self::default();
        let on = |address: &str, interface: &str| {
            Some((
                address.split('/').next()?.parse().ok()?,
                interface.to_owned(),
            ))
        };
        for line in text.lines() {
            let line = Untrusted(line).to_string();
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["arch", arch] => arch.clone_into(&mut machine.arch),
                ["uefi"] => machine.is_uefi = true,
                ["intel"] => machine.is_intel = true,
                ["driver", name, module, ref modalias @ ..] => machine.devices.push(Device {
                    leads_to: name.to_owned(),
                    module: canonical_name(module),
                    modalias: modalias.join(" "),
                }),
                ["card", name, mac] => machine.cards.push(NetworkCard {
                    name: name.to_owned(),
                    mac: mac.to_owned(),
                }),
                ["address", _, interface, _, address, ..] => {
                    machine.addresses.extend(on(address, interface))
                }
                ["route", "default", "via", gateway, "dev", interface, ..] => {
                    machine.gateways.extend(on(gateway, interface));
                }
                _ => {}
            }
        }
        machine
    }

    /// Checks the processor and the firmware.
    pub fn check_platform(&self, node: &Node) -> Result<(), AnyError> {
        let arch = match self.arch.as_str() {
            "x86_64" => Some(Arch::Amd64),
            "aarch64" => Some(Arch::Arm64),
            _ => None,
        };
        if arch != Some(node.machine().arch) {
            return device_error(
                format!(
                    "the machine is {}, but the image is for {}",
                    self.arch,
                    node.machine().arch
                ),
                match arch {
                    Some(arch) => {
                        format!(
                            "set `arch = \"{arch}\"` in [image] or [node.image], then run `imgbuild lock NAME`"
                        )
                    }
                    None => "boot a 64-bit rescue system on an amd64 or arm64 machine".to_owned(),
                },
            );
        }
        if !self.is_uefi && node.image.firmware == Firmware::Uefi {
            return device_error(
                "the machine did not boot with UEFI, which the image needs".to_owned(),
                "switch its firmware to UEFI, or set `firmware = \"hybrid\"` in [image] and run `imgbuild lock NAME`",
            );
        }
        Ok(())
    }

    /// Checks that the initramfs can reach the disk.
    pub fn check_disk(
        &self,
        disk: &str,
        image: &ImageSpec,
        drivers: &Drivers,
    ) -> Result<(), AnyError> {
        let missing = self.missing_modules(disk, drivers, |alias| {
            drivers.initramfs_module(alias).is_some()
        });
        require_modules(&format!("the disk {disk}"), &missing, image)
    }

    /// Checks that the node would have its network cards, and use the right ones. Returns warnings.
    pub fn check_network(
        &self,
        node: &Node,
        image: &ImageSpec,
        drivers: &Drivers,
    ) -> Result<Vec<String>, AnyError> {
        if node.network.wifi.is_some() {
            return Ok(Vec::new());
        }
        let Some(connected) = self.connected_card(node) else {
            let error = Failure::Device.error("the machine has no wired network card");
            return Err(error.hint("attach one, and run the same command again"));
        };
        let missing = |card: &NetworkCard| {
            self.missing_modules(&card.name, drivers, |alias| {
                drivers.system_module(alias).is_some()
            })
        };
        let cards = NetworkCards {
            node,
            all: &self.cards,
            connected,
        };
        for card in cards.find_required()? {
            let device = format!("the network card {}", card.name);
            require_modules(&device, &missing(card), image)?;
        }
        cards.check_kernel_names(|card| missing(card).is_empty())
    }

    /// Returns the card that is most likely connected to the node's network.
    fn connected_card(&self, node: &Node) -> Option<&NetworkCard> {
        let own = self
            .addresses
            .iter()
            .filter(|(address, _)| *address == node.address);
        own.chain(&self.gateways)
            .chain(&self.addresses)
            .find_map(|(_, name)| self.cards.iter().find(|card| card.name == *name))
            .or(self.cards.first())
    }

    fn missing_modules(
        &self,
        name: &str,
        drivers: &Drivers,
        has_driver: impl Fn(&str) -> bool,
    ) -> Vec<&str> {
        let path = self.devices.iter().filter(|device| device.leads_to == name);
        path.filter(|device| !has_driver(&device.modalias) && !drivers.is_built_in(&device.module))
            .map(|device| device.module.as_str())
            .collect()
    }

    /// Returns the differences from the recipe that may be intended.
    pub fn warnings(&self, image: &ImageSpec, node: &Node) -> Vec<String> {
        let differs = |what: &str, wanted: IpAddr, found: &[(IpAddr, String)]| {
            let all: Vec<String> = found
                .iter()
                .map(|(address, _)| address.to_string())
                .collect();
            (!all.is_empty() && !all.contains(&wanted.to_string())).then(|| {
                format!(
                    "{} will use the {what} {wanted}, but the rescue system uses {}",
                    node.name,
                    all.join(", ")
                )
            })
        };
        let mut warnings = Vec::from_iter(differs("address", node.address, &self.addresses));
        if let Addressing::Static {
            gateway: Some(gateway),
        } = node.network.addressing
        {
            warnings.extend(differs("gateway", gateway, &self.gateways));
        }
        if self.is_intel && !image.microcode.contains(&CpuVendor::Intel) {
            warnings.push(
                "the image has no microcode updates for this Intel processor: set `hardware = \"physical\"` and \
                 `microcode = [\"amd\", \"intel\"]` in [image]"
                    .to_owned(),
            );
        }
        warnings
    }
}

fn require_modules(device: &str, missing: &[&str], image: &ImageSpec) -> Result<(), AnyError> {
    if missing.is_empty() {
        return Ok(());
    }
    let setting = if image.hardware.is_physical() {
        format!("`modules = {missing:?}` in [kernel]")
    } else {
        "`hardware = \"physical\"` in [image]".to_owned()
    };
    device_error(
        format!(
            "the image has no driver for {device}, which needs {}",
            missing.join(", ")
        ),
        format!("set {setting}, then run `imgbuild lock NAME`"),
    )
}
