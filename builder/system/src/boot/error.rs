//! Errors from building the boot files.

use super::bios::BiosError;
use crate::OverlayError;
use crate::initramfs::InitramfsError;
use imgbuild_base::Arch;
use imgbuild_formats::boot_partition::grub::OptionError;
use imgbuild_recipe::values::ConfigLine;

#[derive(Debug, thiserror::Error)]
pub enum BootError {
    #[error(transparent)]
    Overlay(#[from] OverlayError),
    #[error(transparent)]
    Initramfs(#[from] InitramfsError),
    #[error(transparent)]
    Bios(#[from] BiosError),
    #[error(transparent)]
    GrubOption(#[from] OptionError),
    #[error("no package contains {what}: add {package}")]
    Missing {
        what: &'static str,
        package: &'static str,
    },
    #[error(
        "`image.config_txt` loads the device tree overlay {name}, but there is no {name}.dtbo next to the \
         recipe, and Debian has only {known}. Most overlays of Raspberry Pi OS do not fit Debian's kernel"
    )]
    NoDeviceTree { name: String, known: String },
    #[error(
        "`image.config_txt` sets {line}, but Debian's firmware and kernel have no file {file:?}, so the card \
         would not boot: correct the name, or remove the line"
    )]
    NoFirmwareFile { line: ConfigLine, file: String },
    #[error("the kernel's device tree {0} is damaged, or does not describe four processors")]
    DamagedDeviceTree(&'static str),
    #[error("overlays/pi/config.txt: {0}")]
    Template(#[from] minijinja::Error),
    #[error("{0} does not support UEFI: a VM must be amd64 or arm64")]
    Arch(Arch),
}

impl BootError {
    /// Whether the recipe requested something that is missing or unsupported.
    pub const fn is_recipe_error(&self) -> bool {
        matches!(
            self,
            Self::GrubOption(_) | Self::NoDeviceTree { .. } | Self::NoFirmwareFile { .. }
        )
    }
}
