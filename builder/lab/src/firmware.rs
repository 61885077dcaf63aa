//! Machine firmware, as installed by distributions.

use imgbuild_base::Arch;
use std::path::Path;

/// The firmware of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MachineFirmware {
    Bios,
    Uefi(FirmwareKeys),
}

/// The keys preinstalled in UEFI firmware. Secure Boot is enabled if there are any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FirmwareKeys {
    /// No keys, so any program can boot.
    #[default]
    None,
    /// Microsoft's keys, as on PCs and most hypervisors.
    Microsoft,
    /// Setup mode: the first image to boot enrols its own keys.
    Own,
}

/// UEFI firmware for an architecture.
pub(crate) struct UefiFirmware {
    /// The Debian package that provides it.
    pub(crate) package: &'static str,
    /// Paths of the code and the variables template on various distributions.
    pub(crate) pairs: &'static [(&'static str, &'static str)],
}

impl UefiFirmware {
    /// Returns the firmware for an architecture and key set. There are no known paths for armhf.
    pub(crate) const fn of(arch: Arch, keys: FirmwareKeys) -> Self {
        let (package, pairs) = match (arch, keys) {
            (Arch::Amd64, FirmwareKeys::None) => ("ovmf", AMD64),
            (Arch::Amd64, FirmwareKeys::Microsoft) => ("ovmf", AMD64_MICROSOFT),
            (Arch::Arm64, FirmwareKeys::None) => ("qemu-efi-aarch64", ARM64),
            (Arch::Arm64, FirmwareKeys::Microsoft) => ("qemu-efi-aarch64", ARM64_MICROSOFT),
            (Arch::Amd64, FirmwareKeys::Own) => ("ovmf", AMD64_SETUP),
            (Arch::Arm64, FirmwareKeys::Own) => ("qemu-efi-aarch64", ARM64_SETUP),
            (Arch::Armhf, _) => ("qemu-efi-arm", [].as_slice()),
        };
        Self { package, pairs }
    }

    /// Returns the first pair of code and variables that is installed on this machine.
    pub(crate) fn installed_paths(&self) -> Option<(&'static str, &'static str)> {
        self.pairs
            .iter()
            .copied()
            .find(|(code, vars)| Path::new(code).exists() && Path::new(vars).exists())
    }
}

/// Returns the code and variables template of the installed UEFI firmware without keys.
pub(crate) fn find_installed(arch: Arch) -> Option<(&'static str, &'static str)> {
    UefiFirmware::of(arch, FirmwareKeys::None).installed_paths()
}

const AMD64: &[(&str, &str)] = &[
    (
        "/usr/share/OVMF/OVMF_CODE_4M.fd",
        "/usr/share/OVMF/OVMF_VARS_4M.fd",
    ),
    (
        "/usr/share/OVMF/OVMF_CODE.fd",
        "/usr/share/OVMF/OVMF_VARS.fd",
    ),
    (
        "/usr/share/edk2/ovmf/OVMF_CODE.fd",
        "/usr/share/edk2/ovmf/OVMF_VARS.fd",
    ),
    (
        "/usr/share/edk2/x64/OVMF_CODE.4m.fd",
        "/usr/share/edk2/x64/OVMF_VARS.4m.fd",
    ),
];

/// This firmware protects its variables with system management mode.
const AMD64_MICROSOFT: &[(&str, &str)] = &[
    (
        "/usr/share/OVMF/OVMF_CODE_4M.secboot.fd",
        "/usr/share/OVMF/OVMF_VARS_4M.ms.fd",
    ),
    (
        "/usr/share/OVMF/OVMF_CODE.secboot.fd",
        "/usr/share/OVMF/OVMF_VARS.ms.fd",
    ),
    (
        "/usr/share/edk2/ovmf/OVMF_CODE.secboot.fd",
        "/usr/share/edk2/ovmf/OVMF_VARS.secboot.fd",
    ),
];

const AMD64_SETUP: &[(&str, &str)] = &[
    (AMD64_MICROSOFT[0].0, AMD64[0].1),
    (AMD64_MICROSOFT[1].0, AMD64[1].1),
    (AMD64_MICROSOFT[2].0, AMD64[2].1),
    ("/usr/share/edk2/x64/OVMF_CODE.secboot.4m.fd", AMD64[3].1),
];

const ARM64_SETUP: &[(&str, &str)] = &[(ARM64_MICROSOFT[0].0, ARM64[0].1)];

const ARM64: &[(&str, &str)] = &[
    (
        "/usr/share/AAVMF/AAVMF_CODE.no-secboot.fd",
        "/usr/share/AAVMF/AAVMF_VARS.fd",
    ),
    (
        "/usr/share/AAVMF/AAVMF_CODE.fd",
        "/usr/share/AAVMF/AAVMF_VARS.fd",
    ),
    (
        "/usr/share/edk2/aarch64/QEMU_CODE.fd",
        "/usr/share/edk2/aarch64/QEMU_VARS.fd",
    ),
    (
        "/usr/share/edk2/aarch64/QEMU_EFI-pflash.raw",
        "/usr/share/edk2/aarch64/vars-template-pflash.raw",
    ),
];

const ARM64_MICROSOFT: &[(&str, &str)] = &[(
    "/usr/share/AAVMF/AAVMF_CODE.ms.fd",
    "/usr/share/AAVMF/AAVMF_VARS.ms.fd",
)];
