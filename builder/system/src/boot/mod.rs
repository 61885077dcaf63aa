//! Builds the boot partition's files other than the layers: the kernel, the initramfs, and the boot
//! loader or Raspberry Pi firmware that starts them.

mod bios;
mod error;
mod options;
mod partition;
mod raspberry_pi;
pub mod signed;
mod uefi;

pub use bios::{BiosError, CORE_SECTOR};
pub use error::BootError;
pub use options::BootOptions;
pub use raspberry_pi::{IdleConfigLine, PiBoards, check_config_lines};

use crate::{BaseSystem, Board, initramfs};
use imgbuild_base::{Arch, Tree};
use imgbuild_formats::boot_partition::systemd_boot::KernelFiles;
use imgbuild_formats::boot_partition::{
    Choice, FIRST_START, INITRAMFS, KERNEL, VM_COMMAND_LINE, grub,
};
use imgbuild_formats::grub::GrubLoader;
use options::command_line;
use partition::BootPartition;

/// File system label by which the initramfs finds the boot partition.
pub const LABEL: &str = "BOOT";

/// The files and boot code that a board needs to boot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BootAssets {
    /// The files of the boot partition.
    pub files: Tree,
    /// The BIOS boot loader, if BIOS boot is enabled.
    pub loader: Option<GrubLoader>,
}

/// Builds the boot files for a board.
pub fn build(base: &BaseSystem, options: &BootOptions<'_>) -> Result<BootAssets, BootError> {
    let initramfs = initramfs::pack(
        base,
        options.board,
        options.arch,
        options.overlays,
        options.epoch,
    )?;
    match options.board {
        Board::Vm => build_for_vm(base, options, initramfs),
        Board::RaspberryPi => Ok(BootAssets {
            files: raspberry_pi::build_files(base, options, initramfs)?,
            loader: None,
        }),
    }
}

fn build_for_vm(
    base: &BaseSystem,
    options: &BootOptions<'_>,
    initramfs: Vec<u8>,
) -> Result<BootAssets, BootError> {
    let serial = match options.arch {
        _ if !options.serial_console => "",
        Arch::Arm64 => " console=ttyAMA0,115200",
        _ => " console=ttyS0,115200",
    };
    // The command line includes `no_timer_check` because a busy host delivers an emulated guest's
    // timer interrupts late, which the kernel logs as a hardware error.
    let command_line = command_line(options, "vm/cmdline.txt")?.replace(" {serial}", serial);
    let mut files = BootPartition {
        tree: Tree::new(),
        epoch: options.epoch,
    };
    let mut loader = None;
    if options.bios {
        loader = Some(bios::assemble_loader(&base.grub)?);
        files.put_file(bios::SCRIPT, options.overlays.bytes("vm/grub.cfg")?.clone());
        let environment = grub::environment(&Choice::confirmed(0), FIRST_START, FIRST_START);
        files.put_file(grub::ENVIRONMENT, environment);
        files.put_file(
            FIRST_START,
            grub::start_file(KERNEL, INITRAMFS, &command_line)?,
        );
    }
    uefi::put_programs(&mut files, base, options.arch)?;
    let kernel = KernelFiles::Separate {
        kernel: KERNEL,
        initramfs: INITRAMFS,
    };
    uefi::put_first_entry(&mut files, kernel, &command_line);
    files.put_file(VM_COMMAND_LINE, format!("{command_line}\n"));
    files.put_file(KERNEL, base.kernel.image.clone());
    uefi::hide_kernel_from_refind(&mut files);
    files.put_file(INITRAMFS, initramfs);
    Ok(BootAssets {
        files: files.tree,
        loader,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EfiPrograms, Overlays, testing};
    use bytes::Bytes;
    use imgbuild_base::{Epoch, TreePath};
    use imgbuild_formats::boot_partition::raspberry_pi::start_file;
    use std::assert_matches;
    use std::collections::BTreeMap;

    static NO_TREES: BTreeMap<String, Bytes> = BTreeMap::new();

    fn options<'a>(
        board: Board,
        arch: Arch,
        overlays: &'a Overlays,
        words: &'a [String],
    ) -> BootOptions<'a> {
        BootOptions {
            board,
            arch,
            epoch: Epoch::from_u32(1_700_000_000),
            overlays,
            command_line: words,
            config: &[],
            device_trees: &NO_TREES,
            bios: false,
            serial_console: true,
        }
    }

    #[test]
    fn pi_gets_firmware_kernel_and_configuration() {
        let overlays = Overlays::builtin();
        let words = ["imgbuild.wait=9".to_owned()];
        let base = testing::base();
        let made = |arch| {
            build(&base, &options(Board::RaspberryPi, arch, &overlays, &words))
                .unwrap()
                .files
        };
        let tree = made(Arch::Arm64);
        let text = |path| String::from_utf8(tree.file(path).unwrap().to_vec()).unwrap();
        let config = text("config.txt");
        assert!(
            config.contains("\nkernel=vmlinuz\n") && config.contains("\narm_64bit=1\n"),
            "{config}"
        );
        // `imgbuild deploy` replaces the start of the file.
        let start = text(FIRST_START);
        assert!(config.starts_with(&start) && start.ends_with("#\n"));
        let name = |ending| format!("store/{}.{ending}", "0".repeat(20));
        let later = start_file(&name("img"), &name("img"), &name("txt"));
        assert_eq!((start.len(), later.len()), (256, 256));
        assert!(text("cmdline.txt").ends_with(" imgbuild.wait=9\n"));
        assert_eq!(text("vmlinuz"), "kernel");
        assert!(tree.at("bootcode.bin").is_some());
        assert!(
            tree.at("bcm2711-rpi-4-b.dtb").is_some(),
            "out of its folder"
        );
        let config = made(Arch::Armhf).file("config.txt").unwrap().clone();
        assert!(
            String::from_utf8(config.to_vec())
                .unwrap()
                .contains("\narm_64bit=0\n")
        );
    }

    #[test]
    fn recipe_adds_lines_to_config_txt() {
        let overlays = Overlays::builtin();
        let lines = ["gpu_mem=16", "dtoverlay=mine,speed=1", "dtoverlay=debians"]
            .map(|line| line.parse().unwrap());
        let trees = [("mine".to_owned(), Bytes::from_static(b"own"))].into();
        let mut options = BootOptions {
            config: &lines,
            device_trees: &trees,
            ..options(Board::RaspberryPi, Arch::Arm64, &overlays, &[])
        };
        let mut base = testing::base();
        let error = build(&base, &options).unwrap_err();
        assert!(error.is_recipe_error());
        assert!(error.to_string().contains("overlay debians"), "{error}");
        let path = TreePath::new("overlays/debians.dtbo").unwrap();
        let meta = imgbuild_base::Meta::root(0o644, Epoch::ZERO);
        base.firmware.put_file(path, meta, "theirs");
        let tree = build(&base, &options).unwrap().files;
        let config = String::from_utf8(tree.file("config.txt").unwrap().to_vec()).unwrap();
        assert!(
            config.ends_with("\ngpu_mem=16\ndtoverlay=mine,speed=1\ndtoverlay=debians\n"),
            "{config}"
        );
        assert_eq!(tree.file("overlays/mine.dtbo").unwrap().as_ref(), b"own");
        assert_eq!(
            tree.file("overlays/debians.dtbo").unwrap().as_ref(),
            b"theirs"
        );
        assert!(tree.at("debians.dtbo").is_none());
        options.config = &[];
        let tree = build(&testing::base(), &options).unwrap().files;
        assert!(tree.at("overlays/debians.dtbo").is_none());
    }

    #[test]
    fn vm_boots_through_shim_if_available() {
        let overlays = Overlays::builtin();
        let mut base = testing::base();
        let made = |base: &BaseSystem, arch| {
            let boot = build(base, &options(Board::Vm, arch, &overlays, &[])).unwrap();
            let efi: Vec<String> = boot
                .files
                .iter()
                .map(|(path, _)| path.as_str())
                .filter(|path| path.starts_with("EFI/"))
                .filter_map(|path| {
                    let bytes = boot.files.file(path)?;
                    Some(format!("{path} {}", String::from_utf8_lossy(bytes)))
                })
                .collect();
            let entry = boot.files.file("loader/entries/0.conf").unwrap();
            let entry = String::from_utf8(entry.to_vec()).unwrap();
            assert!(
                entry.contains("\nlinux /vmlinuz\ninitrd /initrd.img\n"),
                "{entry}"
            );
            efi
        };
        base.efi = Some(EfiPrograms {
            shim: Some("shim".into()),
            loader: "signed".into(),
            stub: None,
        });
        assert_eq!(
            made(&base, Arch::Amd64),
            ["EFI/BOOT/BOOTX64.EFI shim", "EFI/BOOT/grubx64.efi signed"]
        );
        assert_eq!(
            made(&base, Arch::Arm64),
            ["EFI/BOOT/BOOTAA64.EFI shim", "EFI/BOOT/grubaa64.efi signed"]
        );
        // Locks from earlier versions do not include shim.
        base.efi = Some(EfiPrograms {
            shim: None,
            loader: "plain".into(),
            stub: None,
        });
        assert_eq!(made(&base, Arch::Amd64), ["EFI/BOOT/BOOTX64.EFI plain"]);
    }

    #[test]
    fn reports_missing_boot_packages() {
        let overlays = Overlays::builtin();
        let mut base = testing::base();
        base.efi = None;
        base.firmware = Tree::new();
        let error = build(&base, &options(Board::Vm, Arch::Amd64, &overlays, &[])).unwrap_err();
        assert_matches!(
            error,
            BootError::Missing {
                package: "systemd-boot-efi",
                ..
            }
        );
        let error = build(
            &base,
            &options(Board::RaspberryPi, Arch::Arm64, &overlays, &[]),
        )
        .unwrap_err();
        assert_matches!(
            error,
            BootError::Missing {
                package: "raspi-firmware",
                ..
            }
        );
    }
}
