//! Virtual machine hardware, as emulated by QEMU.

use crate::firmware::{FirmwareKeys, MachineFirmware};
use imgbuild_base::Arch;

/// The hardware of a virtual machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hardware {
    pub board: Mainboard,
    pub firmware: MachineFirmware,
    /// The disk controller.
    pub disk: DiskController,
    pub card: Nic,
    /// The display adapter.
    pub screen: Screen,
    /// Whether the machine has a serial port.
    pub serial: bool,
    /// Whether the host provides entropy (virtio-rng).
    pub entropy: bool,
    /// The machine's identity in its firmware tables, as values for QEMU's `-smbios`.
    pub identity: &'static [&'static str],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mainboard {
    /// A PC with Intel's i440FX chipset (1996).
    Pc,
    /// A PC with Intel's Q35 chipset (2007).
    Q35,
    /// QEMU's generic ARM board.
    Arm,
}

/// A disk controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskController {
    /// virtio-blk: `/dev/vda`.
    Virtio,
    /// virtio-scsi: `/dev/sda`.
    VirtioScsi,
    /// SATA: `/dev/sda`.
    Sata,
    /// IDE on the i440FX chipset: `/dev/sda`.
    Ide,
    /// NVMe: `/dev/nvme0n1`.
    Nvme,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nic {
    Virtio,
    /// virtio-net that advertises the MTU to the guest.
    VirtioWithMtu,
    /// Intel's 82540EM.
    E1000,
    Vmxnet3,
}

/// A display adapter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Screen {
    None,
    /// A standard PC card, which firmware and kernel can use without a driver.
    Vga,
    /// virtio-gpu, which needs a driver.
    VirtioGpu,
}

impl Hardware {
    /// Returns the hardware that boots fastest in QEMU: virtio devices and a serial console.
    pub const fn fastest(board: Mainboard, firmware: MachineFirmware) -> Self {
        Self {
            board,
            firmware,
            disk: DiskController::Virtio,
            card: Nic::Virtio,
            screen: match firmware {
                // GRUB writes to the screen on BIOS machines.
                MachineFirmware::Bios => Screen::Vga,
                MachineFirmware::Uefi(_) => Screen::None,
            },
            serial: true,
            entropy: true,
            identity: &[],
        }
    }

    /// Returns the value for QEMU's `-machine`.
    pub(crate) const fn qemu_machine(&self) -> &'static str {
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

    /// Returns the `-device` values for the disk `disk0`, the NIC on network `net0` with the given
    /// MTU, and all other devices except consoles.
    pub(crate) fn qemu_devices(&self, mac: &str, mtu: u16) -> Vec<String> {
        // Without a boot index, the firmware tries the network first.
        let disk = |device: &str| format!("{device},drive=disk0,bootindex=0");
        let mut devices = match self.disk {
            DiskController::Virtio => vec![disk("virtio-blk-pci")],
            DiskController::VirtioScsi => vec![
                "virtio-scsi-pci,id=scsi0".to_owned(),
                disk("scsi-hd,bus=scsi0.0"),
            ],
            DiskController::Sata => {
                vec!["ich9-ahci,id=sata0".to_owned(), disk("ide-hd,bus=sata0.0")]
            }
            DiskController::Ide => vec![disk("ide-hd,bus=ide.0")],
            DiskController::Nvme => vec![disk("nvme,serial=disk0")],
        };
        let (model, limit) = match self.card {
            Nic::Virtio => ("virtio-net-pci", String::new()),
            Nic::VirtioWithMtu => ("virtio-net-pci", format!(",host_mtu={mtu}")),
            Nic::E1000 => ("e1000", String::new()),
            Nic::Vmxnet3 => ("vmxnet3", String::new()),
        };
        // Skip the NIC's boot ROM, which only wastes time.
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
    /// Returns the board that QEMU emulates best for an architecture, or `None` for 32-bit ARM,
    /// which has no VM images.
    pub const fn of(arch: Arch) -> Option<Self> {
        match arch {
            Arch::Amd64 => Some(Self::Q35),
            Arch::Arm64 => Some(Self::Arm),
            Arch::Armhf => None,
        }
    }

    /// Returns the board's CPU architecture.
    pub const fn arch(self) -> Arch {
        match self {
            Self::Pc | Self::Q35 => Arch::Amd64,
            Self::Arm => Arch::Arm64,
        }
    }
}
