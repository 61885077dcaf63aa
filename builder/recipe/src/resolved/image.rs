//! Image settings.

use super::hardware::{CpuVendor, Hardware};
use super::machine::{Board, Machine};
use super::protection::{Encryption, SecureBoot};
use crate::values::{MirrorUrl, PackageName, ValueError, value_error};
use imgbuild_base::ByteSize;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;

/// Image settings common to all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ImageSpec {
    /// The machine of nodes that do not set their own. At least one node has it.
    #[serde(flatten)]
    pub machine: Machine,
    /// Applies only to the board `vm`.
    #[serde(skip_serializing_if = "Hardware::is_virtual")]
    pub hardware: Hardware,
    /// Sorted and deduplicated. Applies only to physical amd64 machines.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub microcode: Vec<CpuVendor>,
    #[serde(skip_serializing_if = "SecureBoot::is_debian")]
    pub secure_boot: SecureBoot,
    pub suite: Suite,
    /// Archive components, sorted and deduplicated. Always includes `main`.
    pub components: Vec<ArchiveComponent>,
    /// Those of each other machine.
    #[serde(skip)]
    pub(crate) other_components: BTreeMap<Machine, Vec<ArchiveComponent>>,
    /// Mirrors to try first, in order.
    pub mirrors: Vec<MirrorUrl>,
    /// Additional Debian packages, sorted and deduplicated.
    pub packages: Vec<PackageName>,
    /// The set of kernel modules to include.
    pub kernel_modules: ModuleSet,
    /// zstd level of the layers: 1 to 22.
    pub zstd_level: u8,
    /// Output formats for each node, sorted and deduplicated. Never empty.
    pub formats: Vec<ImageFormat>,
}

impl ImageSpec {
    pub fn is_physical(&self, machine: Machine) -> bool {
        self.hardware.is_physical() && machine.board == Board::Vm
    }

    pub fn microcode_of(&self, machine: Machine) -> &[CpuVendor] {
        if machine == Machine::PC {
            &self.microcode
        } else {
            &[]
        }
    }

    pub fn components_of(&self, machine: Machine) -> &[ArchiveComponent] {
        self.other_components
            .get(&machine)
            .unwrap_or(&self.components)
    }
}

/// The set of kernel modules included in images.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum ModuleSet {
    /// `All` if the recipe adds anything that might need any module, such as packages or programs.
    /// Otherwise `Needed`.
    Auto,
    /// Only modules that are known to be needed.
    Needed,
    /// All modules that a server might need.
    All,
}

impl ModuleSet {
    pub const ALL: [Self; 3] = [Self::Auto, Self::Needed, Self::All];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

/// Per-node image settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct NodeImage {
    pub machine: Machine,
    /// The boot firmware. Always supported by the board and architecture.
    #[serde(skip_serializing_if = "Firmware::is_standard")]
    pub firmware: Firmware,
    #[serde(skip_serializing_if = "Encryption::is_off")]
    pub encrypt: Encryption,
    /// The size of the image file.
    pub size: DiskSize,
    pub boot_reserve: BootReserve,
}

/// Headroom on a card. With Docker, Python and nginx, the partition still holds three systems.
const CARD_HEADROOM: ByteSize = ByteSize::mib(1024);
/// Headroom on a VM's disk of the default size. On a larger disk, the node grows the partition.
const VM_HEADROOM: ByteSize = ByteSize::mib(512);

impl NodeImage {
    /// Returns the space that the boot partition gets in addition to that for a second system.
    pub const fn boot_headroom(&self) -> ByteSize {
        match (self.boot_reserve, self.machine.board, self.size) {
            (BootReserve::Auto, Board::RaspberryPi, _) => CARD_HEADROOM,
            (BootReserve::Auto, Board::Vm, DiskSize::AtLeast(_)) => VM_HEADROOM,
            _ => ByteSize::bytes(0),
        }
    }

    /// Returns the image's size. The default grows by the headroom, so that /var loses nothing.
    pub const fn size_with_headroom(&self) -> DiskSize {
        match self.size {
            DiskSize::AtLeast(size) => {
                DiskSize::AtLeast(ByteSize::bytes(size.get() + self.boot_headroom().get()))
            }
            explicit => explicit,
        }
    }
}

/// An output format.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, strum::IntoStaticStr,
)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum ImageFormat {
    Img,
    /// A raw disk image compressed with Zstandard.
    #[strum(serialize = "img.zst")]
    ImgZst,
    /// A raw disk image compressed with xz.
    #[strum(serialize = "img.xz")]
    ImgXz,
    Qcow2,
    /// A shared QEMU base disk with a small overlay for each node.
    Qcow2Thin,
    /// A stream-optimized disk for VMware and others.
    Vmdk,
    /// A disk for Azure and Hyper-V generation 1.
    Vhd,
    Vhdx,
    /// A virtual appliance for VMware and VirtualBox.
    Ova,
    /// A disk for Google Compute Engine.
    Gcp,
    /// A Vagrant box for the libvirt provider.
    VagrantLibvirt,
    /// An installer for a USB stick or CD.
    Iso,
    /// The node layer alone, for a machine that was cloned from a release's template.
    ConfigDisk,
    Layers,
    /// An archive for a machine that already has an operating system.
    Overlay,
    /// A list of images for Raspberry Pi Imager.
    OsList,
    /// The definitions that libvirt needs to run the cluster.
    Libvirt,
}

impl ImageFormat {
    pub const ALL: [Self; 17] = [
        Self::Img,
        Self::ImgZst,
        Self::ImgXz,
        Self::Qcow2,
        Self::Qcow2Thin,
        Self::Vmdk,
        Self::Vhd,
        Self::Vhdx,
        Self::Ova,
        Self::Gcp,
        Self::VagrantLibvirt,
        Self::Iso,
        Self::ConfigDisk,
        Self::Layers,
        Self::Overlay,
        Self::OsList,
        Self::Libvirt,
    ];

    /// Returns the name used in recipes and with `--format`.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }

    pub const fn description(self) -> &'static str {
        match self {
            Self::Img => "a raw disk image, for flashing or for use as a VM's disk",
            Self::ImgZst => "the raw image compressed with zstd: fast",
            Self::ImgXz => {
                "the raw image compressed with xz: small, supported by all flashing tools"
            }
            Self::Qcow2 => "for a VM: a disk for QEMU, compressed",
            Self::Qcow2Thin => {
                "for a VM: QEMU disks, a small one for each node on top of a shared one"
            }
            Self::Vmdk => "for a VM: a disk for VMware and VirtualBox (streamOptimized)",
            Self::Vhd => "for a VM: a disk for Azure (fixed)",
            Self::Vhdx => "for a VM: a disk for Hyper-V (dynamic)",
            Self::Ova => "for an amd64 VM: an appliance for VMware and VirtualBox",
            Self::Gcp => "for a VM: a disk archive for import into Google Cloud",
            Self::VagrantLibvirt => "for a VM: a box for Vagrant with its libvirt provider",
            Self::Iso => "for a PC, server or VM: an installer for a USB stick or CD",
            Self::ConfigDisk => {
                "for a VM: a small disk or CD that turns a clone of a release's template into the node"
            }
            Self::Layers => {
                "the layers as files: one each for the operating system and etcd, and one per node"
            }
            Self::Overlay => {
                "an archive to be unpacked on a machine that already runs Debian, Ubuntu or Raspberry \
                 Pi OS: etcd, its certificates, configuration and unit"
            }
            Self::OsList => {
                "for a Raspberry Pi: a list of the compressed images, for use as a repository in \
                 Raspberry Pi Imager; needs --base-url"
            }
            Self::Libvirt => {
                "for a VM: network and domain definitions for libvirt, with qcow2 disks unless \
                 another format is also written"
            }
        }
    }

    /// Returns the suffix appended to the node's name to form the file name. `None` if the format
    /// has no per-node file, or the file is named after its content.
    pub const fn suffix(self) -> Option<&'static str> {
        match self {
            Self::Img => Some(".img"),
            Self::ImgZst => Some(".img.zst"),
            Self::ImgXz => Some(".img.xz"),
            Self::Overlay => Some(".overlay.tar.gz"),
            Self::Qcow2 => Some(".qcow2"),
            Self::Qcow2Thin => Some(".thin.qcow2"),
            Self::Vmdk => Some(".vmdk"),
            Self::Vhd => Some(".vhd"),
            Self::Vhdx => Some(".vhdx"),
            Self::Ova => Some(".ova"),
            Self::Gcp => Some(".gcp.tar.gz"),
            Self::VagrantLibvirt => Some(".box"),
            Self::Iso => Some(".iso"),
            Self::ConfigDisk => Some(".config.iso"),
            Self::Layers | Self::OsList | Self::Libvirt => None,
        }
    }

    pub fn is_for(self, machine: Machine) -> bool {
        let board = machine.board;
        match self {
            Self::Img | Self::ImgZst | Self::ImgXz | Self::Layers | Self::Overlay => true,
            Self::Qcow2 | Self::Qcow2Thin | Self::Vmdk | Self::Vhd | Self::Vhdx => {
                board == Board::Vm
            }
            Self::Libvirt | Self::Gcp | Self::VagrantLibvirt | Self::Iso | Self::ConfigDisk => {
                board == Board::Vm
            }
            // The appliance describes a PC.
            Self::Ova => machine == Machine::PC,
            Self::OsList => board == Board::RaspberryPi,
        }
    }

    /// Whether the format is one whole disk for a hypervisor or a cloud, and so can be a template.
    pub const fn is_virtual_disk(self) -> bool {
        matches!(
            self,
            Self::Qcow2 | Self::Vmdk | Self::Vhd | Self::Vhdx | Self::Ova | Self::Gcp
        )
    }

    /// Whether the format includes an operating system, or depends on one of imgbuild's.
    pub const fn has_system(self) -> bool {
        !matches!(self, Self::Overlay)
    }
}

impl fmt::Display for ImageFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl std::str::FromStr for ImageFormat {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        Self::ALL
            .into_iter()
            .find(|format| format.as_str() == text)
            .ok_or_else(|| value_error(text, "a format"))
    }
}

/// The firmware that boots an image.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, strum::IntoStaticStr,
)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum Firmware {
    /// The board's standard firmware: UEFI on a VM, the native firmware on a Raspberry Pi.
    Uefi,
    /// UEFI or a PC's BIOS, whichever the machine has.
    Hybrid,
}

impl Firmware {
    pub const ALL: [Self; 2] = [Self::Uefi, Self::Hybrid];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }

    /// Whether this is the board's standard firmware.
    pub const fn is_standard(&self) -> bool {
        matches!(self, Self::Uefi)
    }
}

/// A Debian suite that imgbuild supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Suite {
    /// Debian 13.
    Trixie,
}

impl Suite {
    pub const ALL: [Self; 1] = [Self::Trixie];
    pub(crate) const KEY: &'static str = "image.suite";

    /// Returns the name under the archive's `dists/`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Trixie => "trixie",
        }
    }

    /// Debian's major version.
    pub const fn version(self) -> &'static str {
        match self {
            Self::Trixie => "13",
        }
    }

    /// Returns the name of the backports suite. Its packages are installed only when named
    /// explicitly.
    pub const fn backports(self) -> &'static str {
        match self {
            Self::Trixie => "trixie-backports",
        }
    }
}

impl fmt::Display for Suite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// A component of Debian's archive (Debian Policy 2.2).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, strum::IntoStaticStr,
)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum ArchiveComponent {
    Main,
    Contrib,
    NonFree,
    /// Contains the Raspberry Pi's boot firmware.
    NonFreeFirmware,
}

impl ArchiveComponent {
    pub const ALL: [Self; 4] = [
        Self::Main,
        Self::Contrib,
        Self::NonFree,
        Self::NonFreeFirmware,
    ];

    /// Returns the name used in the archive.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

impl fmt::Display for ArchiveComponent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The size of an image file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskSize {
    /// Just large enough for the boot partition. The state partition is created after it on the
    /// target medium.
    Fit,
    /// A fixed size. The state partition fills the space after the boot partition.
    Exactly(ByteSize),
    /// The default for virtual machines: this size, or more if the content needs it.
    AtLeast(ByteSize),
}

/// The space that an image keeps free on its boot partition for updates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum BootReserve {
    /// Enough for a second system, and for the packages and kernels of later years.
    Auto,
    /// Enough for a second system of the same size.
    Minimal,
    Exactly(ByteSize),
}
