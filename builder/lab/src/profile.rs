//! The default VMs of various platforms: firmware, hardware and network rules.
//!
//! The lab starts them, `imgbuild run --machine` offers them, docs/virtual-machines.md lists them,
//! and the tests boot a cluster on each. Sources are cited next to each profile.

use crate::firmware::{FirmwareKeys, MachineFirmware};
use crate::hardware::{DiskController, Hardware, Mainboard, Nic, Screen};
use crate::switch::{NetworkRules, Reach};

/// A platform's default VM.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Profile {
    /// The name used on the command line.
    pub name: &'static str,
    /// The vendor's name for the platform, and any selected options.
    pub platform: &'static str,
    pub hardware: Hardware,
    pub network: NetworkRules,
}

/// A baseline PC without platform-specific additions.
const PC: Hardware = Hardware {
    board: Mainboard::Pc,
    firmware: MachineFirmware::Bios,
    disk: DiskController::VirtioScsi,
    card: Nic::Virtio,
    screen: Screen::Vga,
    serial: false,
    entropy: false,
    identity: &[],
};

const SECURE_BOOT: MachineFirmware = MachineFirmware::Uefi(FirmwareKeys::Microsoft);
const UEFI: MachineFirmware = MachineFirmware::Uefi(FirmwareKeys::None);

/// A network on which machines reach each other directly.
const FLAT: NetworkRules = NetworkRules {
    reach: Reach::Flat,
    guarded: false,
    mtu: None,
};

pub const PROFILES: &[Profile] = &[
    // github.com/proxmox/qemu-server: src/test/cfg2cmd/minimal-defaults.conf.cmd
    Profile {
        name: "proxmox",
        platform: "Proxmox VE",
        hardware: Hardware {
            card: Nic::VirtioWithMtu,
            ..PC
        },
        network: FLAT,
    },
    // Same repository: src/PVE/QemuServer/OVMF.pm, with "Pre-Enroll keys" ticked
    Profile {
        name: "proxmox-uefi",
        platform: "Proxmox VE with OVMF",
        hardware: Hardware {
            firmware: SECURE_BOOT,
            card: Nic::VirtioWithMtu,
            ..PC
        },
        network: FLAT,
    },
    // github.com/VirtualBox/virtualbox: src/VBox/Main/src-all/Global.cpp, "Debian (64-bit)"; with
    // its NAT, machines could not reach each other
    Profile {
        name: "virtualbox",
        platform: "VirtualBox, in an internal network",
        hardware: Hardware {
            disk: DiskController::Sata,
            card: Nic::E1000,
            ..PC
        },
        network: FLAT,
    },
    // The hardware that our own appliances request: builder/formats/src/ova/descriptor.rs
    Profile {
        name: "vmware",
        platform: "VMware, from an OVA",
        hardware: Hardware {
            board: Mainboard::Q35,
            firmware: UEFI,
            disk: DiskController::Sata,
            card: Nic::Vmxnet3,
            ..PC
        },
        network: FLAT,
    },
    // docs.cloud.google.com/vpc/docs/mtu; instances have a mask of /32
    Profile {
        name: "google",
        platform: "Google Compute Engine",
        hardware: Hardware {
            board: Mainboard::Q35,
            firmware: UEFI,
            screen: Screen::None,
            serial: true,
            identity: &["type=1,manufacturer=Google,product=Google Compute Engine"],
            ..PC
        },
        network: NetworkRules {
            reach: Reach::Routed,
            guarded: true,
            mtu: Some(1460),
        },
    },
    // github.com/openstack/nova: nova/virt/libvirt; 1450 is 1500 minus the VXLAN overhead
    Profile {
        name: "openstack",
        platform: "OpenStack",
        hardware: Hardware {
            disk: DiskController::Virtio,
            card: Nic::VirtioWithMtu,
            serial: true,
            identity: &["type=1,manufacturer=OpenStack Foundation,product=OpenStack Nova"],
            ..PC
        },
        network: NetworkRules {
            reach: Reach::Flat,
            guarded: true,
            mtu: Some(1450),
        },
    },
    // docs.hetzner.com/networking/networks: private networks
    Profile {
        name: "hetzner",
        platform: "Hetzner Cloud, in a private network",
        hardware: Hardware {
            identity: &["type=1,manufacturer=Hetzner,product=vServer"],
            ..PC
        },
        network: NetworkRules {
            reach: Reach::Routed,
            guarded: true,
            mtu: Some(1450),
        },
    },
    // github.com/utmapp/UTM: Platform/Shared/VMWizardState.swift; the board's serial port is not
    // exposed
    Profile {
        name: "utm",
        platform: "UTM on Apple silicon",
        hardware: Hardware {
            board: Mainboard::Arm,
            firmware: UEFI,
            disk: DiskController::Virtio,
            screen: Screen::VirtioGpu,
            entropy: true,
            ..PC
        },
        network: FLAT,
    },
];

impl Profile {
    pub fn named(name: &str) -> Option<&'static Self> {
        PROFILES.iter().find(|profile| profile.name == name)
    }

    /// Summarizes the profile's firmware, disk, NIC, consoles and network in one phrase.
    pub fn summary(&self) -> String {
        let hardware = &self.hardware;
        let consoles = match (hardware.screen, hardware.serial) {
            (Screen::None, true) => "serial port",
            (Screen::None, false) => "no console",
            (Screen::Vga | Screen::VirtioGpu, true) => "screen and serial port",
            (Screen::Vga | Screen::VirtioGpu, false) => "screen",
        };
        let mut parts = vec![
            match hardware.firmware {
                MachineFirmware::Bios => "BIOS",
                MachineFirmware::Uefi(FirmwareKeys::None) => "UEFI",
                MachineFirmware::Uefi(FirmwareKeys::Microsoft | FirmwareKeys::Own) => {
                    "UEFI with Secure Boot"
                }
            }
            .to_owned(),
            match hardware.disk {
                DiskController::Virtio => "virtio disk",
                DiskController::VirtioScsi => "virtio SCSI disk",
                DiskController::Sata => "SATA disk",
                DiskController::Ide => "IDE disk",
                DiskController::Nvme => "NVMe disk",
            }
            .to_owned(),
            match hardware.card {
                Nic::Virtio | Nic::VirtioWithMtu => "virtio card",
                Nic::E1000 => "e1000 card",
                Nic::Vmxnet3 => "vmxnet3 card",
            }
            .to_owned(),
            consoles.to_owned(),
        ];
        match self.network.reach {
            Reach::Flat => {}
            Reach::Routed | Reach::Subnets => parts.push("routed network".to_owned()),
            Reach::Alone => parts.push("no route to other machines".to_owned()),
        }
        parts.extend(self.network.mtu.map(|mtu| format!("MTU {mtu}")));
        parts.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn profiles_have_unique_names_and_can_be_looked_up() {
        let names: BTreeSet<&str> = PROFILES.iter().map(|profile| profile.name).collect();
        assert_eq!(names.len(), PROFILES.len());
        for profile in PROFILES {
            assert_eq!(Profile::named(profile.name), Some(profile));
        }
        assert_eq!(Profile::named("Proxmox"), None);
    }

    #[test]
    fn summary_lists_the_distinguishing_features() {
        let summary = |name: &str| Profile::named(name).unwrap().summary();
        assert_eq!(
            summary("google"),
            "UEFI, virtio SCSI disk, virtio card, serial port, routed network, MTU 1460"
        );
        assert_eq!(summary("virtualbox"), "BIOS, SATA disk, e1000 card, screen");
    }
}
