//! What UEFI firmware starts: systemd-boot, by its path for removable media, which needs no entry in the
//! firmware's own variables.
//!
//! With Secure Boot the firmware trusts Microsoft's keys alone. There Debian's first loader, shim, has that
//! path. It carries Debian's key, and starts systemd-boot and the kernel, which Debian has signed. Nothing
//! vouches for the initramfs and the layers.

use super::error::BootError;
use super::partition::{BootPartition, INITRAMFS, KERNEL, STUB};
use crate::BaseSystem;
use imgbuild_base::Arch;

/// The entry of what the image came with.
pub(super) const FIRST_ENTRY: &str = "loader/entries/0.conf";

/// Where on the boot partition a kernel and its initramfs are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KernelFiles<'a> {
    Separate {
        kernel: &'a str,
        initramfs: &'a str,
    },
    /// In one: with the cluster's own keys, and in images from before there was Secure Boot.
    Unified(&'a str),
}

/// How systemd-boot starts a generation (UAPI.1 Boot Loader Specification, "Type #1"): the newest of
/// those that still may be tried.
#[must_use]
pub fn entry(generation: u32, kernel: KernelFiles<'_>, command_line: &str) -> String {
    let files = match kernel {
        KernelFiles::Separate { kernel, initramfs } => {
            format!("linux /{kernel}\ninitrd /{initramfs}")
        }
        KernelFiles::Unified(image) => format!("efi /{image}"),
    };
    format!(
        "title Generation {generation}\nsort-key imgbuild\nversion {generation}\n{files}\n\
         options {command_line}\n"
    )
}

/// The entry of what the image comes with.
pub(super) fn first_entry(command_line: &str) -> String {
    let kernel = KernelFiles::Separate {
        kernel: KERNEL,
        initramfs: INITRAMFS,
    };
    entry(0, kernel, command_line)
}

/// Puts the boot loader where firmware looks for it (UEFI 3.5.1.1).
pub(super) fn put_programs(
    files: &mut BootPartition,
    base: &BaseSystem,
    arch: Arch,
) -> Result<(), BootError> {
    // Shim starts what has GRUB's name next to it.
    let (first, second) = match arch {
        Arch::Amd64 => ("EFI/BOOT/BOOTX64.EFI", "EFI/BOOT/grubx64.efi"),
        Arch::Arm64 => ("EFI/BOOT/BOOTAA64.EFI", "EFI/BOOT/grubaa64.efi"),
        Arch::Armhf => return Err(BootError::Arch(arch)),
    };
    let programs = base.efi.as_ref().ok_or(BootError::Missing {
        what: "a boot loader for UEFI",
        package: "systemd-boot-efi",
    })?;
    if let Some(stub) = &programs.stub {
        files.put(STUB, stub.clone());
    }
    match &programs.shim {
        Some(shim) => {
            files.put(first, shim.clone());
            files.put(second, programs.loader.clone());
        }
        None => files.put(first, programs.loader.clone()),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_names_what_there_is() {
        let kernel = KernelFiles::Separate {
            kernel: "store/a.img",
            initramfs: "store/b.img",
        };
        let text = entry(3, kernel, "quiet a=b");
        assert!(
            text.ends_with(
                "version 3\nlinux /store/a.img\ninitrd /store/b.img\noptions quiet a=b\n"
            ),
            "{text}"
        );
        let text = entry(4, KernelFiles::Unified("EFI/imgbuild/linux.efi"), "quiet");
        assert!(
            text.ends_with("\nefi /EFI/imgbuild/linux.efi\noptions quiet\n"),
            "{text}"
        );
    }
}
