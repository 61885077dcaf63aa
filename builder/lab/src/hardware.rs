//! The hardware of a virtual machine, as QEMU imitates it.

use crate::firmware::{FirmwareKeys, MachineFirmware};
use imgbuild_base::Arch;

/// What a virtual machine is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hardware {
    pub board: Mainboard,
    pub firmware: MachineFirmware,
    /// What its disk is attached to.
    pub disk: Controller,
    pub card: Card,
    /// What its screen is attached to.
    pub screen: Screen,
    /// Whether it has a serial port.
    pub serial: bool,
    /// Whether its host gives it random numbers (virtio-rng).
    pub entropy: bool,
    /// What its firmware's tables say of it, as QEMU's `-smbios` takes that.
    pub identity: &'static [&'static str],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mainboard {
    /// A PC with Intel's chipset of 1996, i440FX.
    Pc,
    /// A PC with Intel's chipset of 2007, Q35.
    Q35,
    /// QEMU's own board for ARM.
    Arm,
}

/// What a disk is attached to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Controller {
    /// virtio-blk: `/dev/vda`.
    Virtio,
    /// virtio-scsi: `/dev/sda`.
    VirtioScsi,
    /// SATA: `/dev/sda`.
    Sata,
    /// The IDE of the old chipset: `/dev/sda`.
    Ide,
    /// NVMe: `/dev/nvme0n1`.
    Nvme,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Card {
    Virtio,
    /// virtio-net that tells the machine how large packets may be.
    VirtioWithMtu,
    /// Intel's 82540EM.
    E1000,
    Vmxnet3,
}

/// What a screen is attached to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Screen {
    None,
    /// A card as PCs have it, which firmware and kernel draw on without a driver.
    Vga,
    /// virtio-gpu, which needs one.
    VirtioGpu,
}

impl Hardware {
    /// What starts fastest in QEMU: everything by virtio, messages on a serial port.
    #[must_use]
    pub const fn plain(board: Mainboard, firmware: MachineFirmware) -> Self {
        Self {
            board,
            firmware,
            disk: Controller::Virtio,
            card: Card::Virtio,
            screen: match firmware {
                // GRUB writes to the screen that such machines have.
                MachineFirmware::Bios => Screen::Vga,
                MachineFirmware::Uefi(_) => Screen::None,
            },
            serial: true,
            entropy: true,
            identity: &[],
        }
    }

    /// The value of QEMU's `-machine`.
    pub(crate) const fn machine(&self) -> &'static str {
        match (self.board, self.firmware) {
            (Mainboard::Pc, _) => "pc",
            (
                Mainboard::Q35,
                MachineFirmware::Uefi(FirmwareKeys::Microsoft | FirmwareKeys::Own),
            ) => "q35,smm=on",
            (Mainboard::Q35, _) => "q35",
            (Mainboard::Arm, _) => "virt",
        }
    }

    /// The values of `-device` for the disk `disk0` and the card of the network `net0`, whose largest packet
    /// is given, and for all that is not a console.
    pub(crate) fn devices(&self, mac: &str, mtu: u16) -> Vec<String> {
        // Without an order the firmware tries the network first.
        let disk = |device: &str| format!("{device},drive=disk0,bootindex=0");
        let mut devices = match self.disk {
            Controller::Virtio => vec![disk("virtio-blk-pci")],
            Controller::VirtioScsi => vec![
                "virtio-scsi-pci,id=scsi0".to_owned(),
                disk("scsi-hd,bus=scsi0.0"),
            ],
            Controller::Sata => vec!["ich9-ahci,id=sata0".to_owned(), disk("ide-hd,bus=sata0.0")],
            Controller::Ide => vec![disk("ide-hd,bus=ide.0")],
            Controller::Nvme => vec![disk("nvme,serial=disk0")],
        };
        let (model, limit) = match self.card {
            Card::Virtio => ("virtio-net-pci", String::new()),
            Card::VirtioWithMtu => ("virtio-net-pci", format!(",host_mtu={mtu}")),
            Card::E1000 => ("e1000", String::new()),
            Card::Vmxnet3 => ("vmxnet3", String::new()),
        };
        // The card's own boot program would only cost time.
        devices.push(format!("{model},netdev=net0,mac={mac}{limit},romfile="));
        devices.extend(match self.screen {
            Screen::None => None,
            Screen::Vga => Some("VGA".to_owned()),
            Screen::VirtioGpu => Some("virtio-gpu-pci".to_owned()),
        });
        devices.extend(self.entropy.then(|| "virtio-rng-pci".to_owned()));
        devices
    }
}

impl Mainboard {
    /// The board that QEMU imitates best for an architecture; none for 32-bit ARM, which has no images for
    /// virtual machines.
    #[must_use]
    pub const fn of(arch: Arch) -> Option<Self> {
        match arch {
            Arch::Amd64 => Some(Self::Q35),
            Arch::Arm64 => Some(Self::Arm),
            Arch::Armhf => None,
        }
    }

    /// What its processor executes.
    #[must_use]
    pub const fn arch(self) -> Arch {
        match self {
            Self::Pc | Self::Q35 => Arch::Amd64,
            Self::Arm => Arch::Arm64,
        }
    }
}
