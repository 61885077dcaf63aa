//! The firmware that machines start with, as distributions install it.

use imgbuild_base::Arch;
use std::path::Path;

/// The firmware of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MachineFirmware {
    Bios,
    Uefi(FirmwareKeys),
}

/// The keys that UEFI firmware comes with. If there are any, Secure Boot is on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FirmwareKeys {
    /// It has none, and starts any program.
    #[default]
    None,
    /// It has those of Microsoft, as PCs and most hypervisors do.
    Microsoft,
    /// It is in setup mode: the first image that it starts enrols its own.
    Own,
}

/// UEFI firmware for an architecture.
pub(crate) struct UefiFirmware {
    /// Debian's package of it.
    pub(crate) package: &'static str,
    /// Where distributions put its code and the template of its variables.
    pub(crate) pairs: &'static [(&'static str, &'static str)],
}

impl UefiFirmware {
    /// The one for these keys. None is known for armhf.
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

    /// The first pair of code and variables that is on this machine.
    pub(crate) fn installed(&self) -> Option<(&'static str, &'static str)> {
        let mut pairs = self.pairs.iter().copied();
        pairs.find(|(code, vars)| Path::new(code).exists() && Path::new(vars).exists())
    }
}

/// The UEFI firmware without keys that is on this machine: its code and the template of its variables.
pub(crate) fn installed(arch: Arch) -> Option<(&'static str, &'static str)> {
    UefiFirmware::of(arch, FirmwareKeys::None).installed()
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

/// This code keeps its variables from programs by system management mode.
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
