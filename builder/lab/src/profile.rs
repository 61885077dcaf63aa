//! The machines that platforms give their users, as data: what they start with, what they are made of, and
//! the rules of their networks.
//!
//! The lab starts them, `imgbuild run --machine` offers them, docs/virtual-machines.md lists them, and the
//! tests boot a cluster in each. Where a figure comes from is said next to it.

use crate::firmware::{FirmwareKeys, MachineFirmware};
use crate::hardware::{Card, Controller, Hardware, Mainboard, Screen};
use crate::switch::{NetworkRules, Reach};

/// A machine as a platform gives it to who chooses nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Profile {
    /// Its name on the command line.
    pub name: &'static str,
    /// The platform, as its vendor calls it, and what was chosen there.
    pub platform: &'static str,
    /// What the machine is made of.
    pub hardware: Hardware,
    pub network: NetworkRules,
}

/// A PC without anything that its platform adds.
const PC: Hardware = Hardware {
    board: Mainboard::Pc,
    firmware: MachineFirmware::Bios,
    disk: Controller::VirtioScsi,
    card: Card::Virtio,
    screen: Screen::Vga,
    serial: false,
    entropy: false,
    identity: &[],
};

const SECURE_BOOT: MachineFirmware = MachineFirmware::Uefi(FirmwareKeys::Microsoft);
const UEFI: MachineFirmware = MachineFirmware::Uefi(FirmwareKeys::None);

/// A network on which machines see each other.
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
            card: Card::VirtioWithMtu,
            ..PC
        },
        network: FLAT,
    },
    // the same: src/PVE/QemuServer/OVMF.pm; "Pre-Enroll keys" is ticked
    Profile {
        name: "proxmox-uefi",
        platform: "Proxmox VE with OVMF",
        hardware: Hardware {
            firmware: SECURE_BOOT,
            card: Card::VirtioWithMtu,
            ..PC
        },
        network: FLAT,
    },
    // github.com/VirtualBox/virtualbox: src/VBox/Main/src-all/Global.cpp, "Debian (64-bit)"; on its NAT,
    // machines would not see each other
    Profile {
        name: "virtualbox",
        platform: "VirtualBox, in an internal network",
        hardware: Hardware {
            disk: Controller::Sata,
            card: Card::E1000,
            ..PC
        },
        network: FLAT,
    },
    // what our own appliances ask for: builder/formats/src/ova/descriptor.rs
    Profile {
        name: "vmware",
        platform: "VMware, from an OVA",
        hardware: Hardware {
            board: Mainboard::Q35,
            firmware: UEFI,
            disk: Controller::Sata,
            card: Card::Vmxnet3,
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
    // github.com/openstack/nova: nova/virt/libvirt; 1450 is what VXLAN leaves of 1500
    Profile {
        name: "openstack",
        platform: "OpenStack",
        hardware: Hardware {
            disk: Controller::Virtio,
            card: Card::VirtioWithMtu,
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
    // github.com/utmapp/UTM: Platform/Shared/VMWizardState.swift; the board's own port is not shown
    Profile {
        name: "utm",
        platform: "UTM on Apple silicon",
        hardware: Hardware {
            board: Mainboard::Arm,
            firmware: UEFI,
            disk: Controller::Virtio,
            screen: Screen::VirtioGpu,
            entropy: true,
            ..PC
        },
        network: FLAT,
    },
];

impl Profile {
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        PROFILES.iter().find(|profile| profile.name == name)
    }

    /// What sets it apart, in a phrase: what it starts with, its disk, its card, its consoles, its network.
    #[must_use]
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
                Controller::Virtio => "virtio disk",
                Controller::VirtioScsi => "virtio SCSI disk",
                Controller::Sata => "SATA disk",
                Controller::Ide => "IDE disk",
                Controller::Nvme => "NVMe disk",
            }
            .to_owned(),
            match hardware.card {
                Card::Virtio | Card::VirtioWithMtu => "virtio card",
                Card::E1000 => "e1000 card",
                Card::Vmxnet3 => "vmxnet3 card",
            }
            .to_owned(),
            consoles.to_owned(),
        ];
        match self.network.reach {
            Reach::Flat => {}
            Reach::Routed => parts.push("routed network".to_owned()),
            Reach::Alone => parts.push("no way to other machines".to_owned()),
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
    fn names_are_unique_and_found() {
        let names: BTreeSet<&str> = PROFILES.iter().map(|profile| profile.name).collect();
        assert_eq!(names.len(), PROFILES.len());
        for profile in PROFILES {
            assert_eq!(Profile::named(profile.name), Some(profile));
        }
        assert_eq!(Profile::named("Proxmox"), None);
    }

    #[test]
    fn a_summary_names_what_differs() {
        let summary = |name: &str| Profile::named(name).unwrap().summary();
        assert_eq!(
            summary("google"),
            "UEFI, virtio SCSI disk, virtio card, serial port, routed network, MTU 1460"
        );
        assert_eq!(summary("virtualbox"), "BIOS, SATA disk, e1000 card, screen");
    }
}
