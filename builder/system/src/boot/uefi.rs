//! UEFI boot with systemd-boot. It is installed at the removable media path, which needs no boot
//! entry in the firmware's variables.
//!
//! With Secure Boot, the firmware trusts only Microsoft's keys, so Debian's first-stage loader,
//! shim, is installed at that path instead. Shim embeds Debian's key and starts the Debian-signed
//! systemd-boot and kernel. The initramfs and the layers are not verified.

use super::error::BootError;
use super::partition::{BootPartition, STUB};
use crate::BaseSystem;
use imgbuild_base::Arch;
use imgbuild_formats::boot_partition::systemd_boot::{KernelFiles, entry, entry_path};
use imgbuild_formats::boot_partition::{BootAttempts, KERNEL};

/// Adds the boot entry for generation 0.
pub(super) fn put_first_entry(
    files: &mut BootPartition,
    kernel: KernelFiles<'_>,
    command_line: &str,
) {
    let path = entry_path(0, BootAttempts::Unlimited);
    files.put_file(&path, entry(0, kernel, command_line));
}

/// Makes rEFInd start systemd-boot. Some providers boot servers through it, and it would otherwise
/// start the kernel directly, without options. It skips a program that has a signed copy under this
/// name, and also that copy if it is not a program (`HasSignedCounterpart` in its scan.c).
pub(super) fn hide_kernel_from_refind(files: &mut BootPartition) {
    let text = "This file makes rEFInd start the boot loader instead of the kernel.\r\n";
    files.put_file(&format!("{KERNEL}.efi.signed"), text);
}

/// Installs the boot loader at the firmware's default path (UEFI 3.5.1.1).
pub(super) fn put_programs(
    files: &mut BootPartition,
    base: &BaseSystem,
    arch: Arch,
) -> Result<(), BootError> {
    // Shim loads its second stage from the same directory, under GRUB's file name.
    let (first, second) = match arch {
        Arch::Amd64 => ("EFI/BOOT/BOOTX64.EFI", "EFI/BOOT/grubx64.efi"),
        Arch::Arm64 => ("EFI/BOOT/BOOTAA64.EFI", "EFI/BOOT/grubaa64.efi"),
        Arch::Armhf => return Err(BootError::Arch(arch)),
    };
    let programs = base.efi.as_ref().ok_or(BootError::Missing {
        what: "a UEFI boot loader",
        package: "systemd-boot-efi",
    })?;
    if let Some(stub) = &programs.stub {
        files.put_file(STUB, stub.clone());
    }
    match &programs.shim {
        Some(shim) => {
            files.put_file(first, shim.clone());
            files.put_file(second, programs.loader.clone());
        }
        None => files.put_file(first, programs.loader.clone()),
    }
    Ok(())
}
