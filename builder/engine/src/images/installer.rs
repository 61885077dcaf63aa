//! The files that an installer ISO boots: the node's own loaders, kernel and initramfs.
//!
//! A second archive in the initramfs adds `overlays/install` and the node's image. The firmware thus
//! loads everything, and the installer needs no driver for its medium.

use super::node_disk::NodeDisk;
use bytes::Bytes;
use imgbuild_base::{AnyError, Digest, Epoch, Failure, Kind, Meta, Tree, TreePath};
use imgbuild_formats::boot_partition::{INITRAMFS, KERNEL, VM_COMMAND_LINE, grub::start_file};
use imgbuild_formats::disk::SECTOR;
use imgbuild_formats::grub::{self, GrubFiles, LoaderFeatures};
use imgbuild_formats::{cpio, iso9660, mbr};
use imgbuild_recipe::resolved::Firmware;
use imgbuild_recipe::values::DiskId;
use std::error::Error;

pub(super) const SCRIPTS: [(&str, &str); 3] = [
    (
        "install/disk",
        include_str!("../../../../overlays/install/disk"),
    ),
    (
        "install/examine",
        include_str!("../../../../overlays/install/examine"),
    ),
    (
        "install/init",
        include_str!("../../../../overlays/install/init"),
    ),
];

/// The busybox commands that only the installer uses.
const COMMANDS: [&str; 3] = ["blockdev", "poweroff", "timeout"];

pub(super) fn internal_error(error: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
    Failure::Other.error(error)
}

pub(super) fn parse_path(text: &str) -> Result<TreePath, AnyError> {
    TreePath::new(text).map_err(internal_error)
}

fn boot_file<'a>(tree: &'a Tree, name: &str) -> Result<&'a Bytes, AnyError> {
    tree.file(name)
        .ok_or_else(|| internal_error(format!("the boot files lack {name}")))
}

pub(super) struct Installer {
    /// The content of the FAT volume, including the kernel and the initramfs.
    pub(super) files: Tree,
    pub(super) kernel: Bytes,
    /// Padded to whole blocks of the ISO.
    pub(super) initramfs: Bytes,
    pub(super) bios: Option<BiosLoader>,
}

/// A single GRUB core serves CDs and sticks, since both are an ISO 9660 volume.
pub(super) struct BiosLoader {
    /// For a stick: loads the core from within `cd_image`.
    pub(super) code: [u8; mbr::BOOT_CODE],
    pub(super) cd_image: Vec<u8>,
}

impl Installer {
    pub(super) fn of(disk: &NodeDisk<'_>, epoch: Epoch) -> Result<Self, AnyError> {
        let boot = disk.boot_files()?;
        let options = String::from_utf8_lossy(boot_file(boot, VM_COMMAND_LINE)?);
        let options = format!("{} rdinit=/install/init", options.trim());

        let mut initramfs = boot_file(boot, INITRAMFS)?.to_vec();
        initramfs.resize(initramfs.len().next_multiple_of(4), 0);
        cpio::write_newc(&installer_files(disk, epoch)?, &mut initramfs).map_err(internal_error)?;
        initramfs.resize(initramfs.len().next_multiple_of(2048), 0);
        let initramfs = Bytes::from(initramfs);

        let mut files = boot.clone();
        files.retain(|path, _| path.is_within("EFI") || path.as_str() == KERNEL);
        let name = &disk.node.name;
        let entry = format!(
            "title Install {name}\nlinux /{KERNEL}\ninitrd /{INITRAMFS}\noptions {options}\n"
        );
        let meta = Meta::root(0o644, epoch);
        files.put_file(parse_path("loader/entries/install.conf")?, meta, entry);
        files.put_file(parse_path(INITRAMFS)?, meta, initramfs.clone());
        Ok(Self {
            files,
            kernel: boot_file(boot, KERNEL)?.clone(),
            initramfs,
            bios: match disk.node.image.firmware {
                Firmware::Hybrid => Some(bios_loader(&disk.base_system()?.grub, &options)?),
                Firmware::Uefi => None,
            },
        })
    }
}

/// Returns the files that `overlays/install/init` describes.
fn installer_files(disk: &NodeDisk<'_>, epoch: Epoch) -> Result<Tree, AnyError> {
    let plan = disk.install_plan()?;
    let wanted = disk.node.install_disk.as_ref().map_or("", DiskId::as_str);
    let line = |text: &str| Bytes::from(format!("{text}\n"));
    let data = [
        ("install/node", line(disk.node.name.as_str())),
        ("install/plan", line(&plan.options().join("\n"))),
        ("install/wanted", line(wanted)),
        // This name sorts last: if memory runs out, the scripts are there to report it.
        ("payload", plan.input().collect::<Vec<_>>().concat().into()),
    ];
    let scripts = SCRIPTS.map(|(name, script)| (name, Bytes::from(script)));
    let (mut tree, mut checksums) = (Tree::new(), Vec::new());
    let meta = Meta::root(0o700, epoch);
    for (name, bytes) in scripts.into_iter().chain(data) {
        checksums.push(format!("{}  /{name}\n", Digest::of(&bytes)));
        tree.put_file(parse_path(name)?, meta, bytes);
    }
    tree.put_file(parse_path("install/SHA256SUMS")?, meta, checksums.concat());
    add_keyboard_drivers(&mut tree, disk, meta)?;
    for command in COMMANDS {
        tree.put_link(parse_path(&format!("bin/{command}"))?, "busybox", epoch);
    }
    Ok(tree)
}

fn add_keyboard_drivers(tree: &mut Tree, disk: &NodeDisk<'_>, meta: Meta) -> Result<(), AnyError> {
    let (base, mut order) = (disk.base_system()?, Vec::new());
    for module in imgbuild_system::read_keyboard_drivers(&base).map_err(internal_error)? {
        // Otherwise the generic driver leaves many keyboards to drivers that no image has.
        let options = if module.name == "hid" {
            " ignore_special_drivers=1"
        } else {
            ""
        };
        order.push(format!("{}.ko{options}\n", module.name));
        tree.put_file(
            parse_path(&format!("modules/{}.ko", module.name))?,
            meta,
            module.elf,
        );
    }
    tree.put_file(parse_path("install/keyboards")?, meta, order.concat());
    Ok(())
}

fn bios_loader(grub_files: &Tree, options: &str) -> Result<BiosLoader, AnyError> {
    let files: GrubFiles<'_> = grub_files
        .iter()
        .filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) => Some((path.as_str(), body.bytes().as_ref())),
            _ => None,
        })
        .collect();
    let cdboot = boot_file(grub_files, "cdboot.img")?;
    let features = LoaderFeatures {
        modules: &["biosdisk", "iso9660", "linux"],
        commands: &start_file(KERNEL, INITRAMFS, options).map_err(internal_error)?,
        prefix: "/",
        sector: (iso9660::BIOS_IMAGE + cdboot.len() as u64) / SECTOR,
    };
    let loader = grub::assemble(&files, &features).map_err(internal_error)?;
    Ok(BiosLoader {
        code: loader.code,
        cd_image: [&cdboot[..], &loader.core].concat(),
    })
}
