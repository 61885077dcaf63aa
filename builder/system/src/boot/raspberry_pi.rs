//! What a Raspberry Pi starts: its firmware, which reads `config.txt`.
//!
//! The firmware cannot choose between systems. But a write of one sector happens or does not, so the first
//! lines of `config.txt` ([`start`]), which name kernel, initramfs and command line, always have the same
//! length within the first sector: replacing them switches to another system atomically.

use super::error::BootError;
use super::options::{BootOptions, command_line};
use super::partition::{BootPartition, FIRST_START, INITRAMFS, KERNEL, PI_COMMAND_LINE};
use crate::BaseSystem;
use imgbuild_base::{Kind, Tree};
use imgbuild_recipe::values::ConfigLine;

/// The length in bytes of what [`start`] makes.
const START: usize = 256;

/// The device tree that the firmware looks for on a Pi 2 of version 1.2, which has the processor of a Pi 3, and
/// the one of the older board. Linux 6.12 has only that; a 32-bit kernel also starts with it on the newer one.
const PI_2: [&str; 2] = ["bcm2837-rpi-2-b.dtb", "bcm2836-rpi-2-b.dtb"];

/// The first lines of `config.txt`, which have these files of the boot partition started. Lines that
/// follow may change that again: the last one counts.
#[must_use]
pub fn start(kernel: &str, initramfs: &str, command_line: &str) -> String {
    let lines = format!(
        "# `imgbuild deploy` overwrites the first 256 bytes. Add your own lines below.\nkernel={kernel}\n\
         initramfs {initramfs} followkernel\ncmdline={command_line}\n"
    );
    // A comment fills them up.
    format!("{lines:#<width$}\n", width = START - 1)
}

/// Where the firmware looks for device tree overlays, and where Debian's package has them.
const OVERLAYS: &str = "overlays";

/// The recipe's lines of `config.txt`.
fn own_lines(lines: &[ConfigLine]) -> String {
    let head = (!lines.is_empty()).then_some("# From `image.config_txt` in the recipe.\n");
    let lines = lines.iter().map(|line| format!("{line}\n"));
    head.map(str::to_owned).into_iter().chain(lines).collect()
}

/// Adds the overlays that the recipe's lines load: the user's own, or Debian's.
fn put_device_trees(
    files: &mut BootPartition,
    base: &BaseSystem,
    options: &BootOptions<'_>,
) -> Result<(), BootError> {
    for name in options.config.iter().filter_map(ConfigLine::overlay) {
        let path = format!("{OVERLAYS}/{name}.dtbo");
        let own = options.device_trees.get(name);
        let Some(tree) = own.or_else(|| base.firmware.file(&path)) else {
            let known = base.firmware.iter().filter_map(|(path, _)| {
                let file = path.as_str().strip_prefix(OVERLAYS)?;
                file.strip_prefix('/')?.strip_suffix(".dtbo")
            });
            return Err(BootError::NoDeviceTree {
                name: name.to_owned(),
                known: known.collect::<Vec<_>>().join(" and "),
            });
        };
        files.put(&path, tree.clone());
    }
    Ok(())
}

/// The files of the boot partition.
pub(super) fn files(
    base: &BaseSystem,
    options: &BootOptions<'_>,
    initramfs: Vec<u8>,
) -> Result<Tree, BootError> {
    let mut files = BootPartition {
        tree: Tree::new(),
        epoch: options.epoch,
    };
    for (what, package, folder) in [
        (
            "the Raspberry Pi's firmware",
            "raspi-firmware",
            &base.firmware,
        ),
        (
            "device trees of Raspberry Pis",
            "linux-image-arm64 or linux-image-armmp",
            &base.kernel.device_trees,
        ),
    ] {
        let mut any = false;
        for (path, entry) in folder.iter() {
            if let Kind::File(body) = &entry.kind
                && (!path.is_within(OVERLAYS) || options.config.is_empty())
            {
                any = true;
                files.put(path.name(), body.bytes().clone());
            }
        }
        if !any {
            return Err(BootError::Missing { what, package });
        }
    }
    let [newer, older] = PI_2;
    if let Some(tree) = base.kernel.device_trees.file(older)
        && base.kernel.device_trees.file(newer).is_none()
    {
        files.put(newer, tree.clone());
    }
    let arch = options.arch.debian();
    let mut environment = minijinja::Environment::new();
    environment.set_keep_trailing_newline(true);
    let config = environment.render_str(
        options.overlays.text("pi/config.txt")?,
        minijinja::context!(arch),
    )?;
    let command_line = command_line(options, "pi/cmdline.txt")?;
    put_device_trees(&mut files, base, options)?;
    let own = own_lines(options.config);
    let start = start(KERNEL, INITRAMFS, PI_COMMAND_LINE);
    files.put("config.txt", format!("{start}{config}{own}"));
    files.put(FIRST_START, start);
    files.put(PI_COMMAND_LINE, format!("{command_line}\n"));
    files.put(KERNEL, base.kernel.image.clone());
    files.put(INITRAMFS, initramfs);
    Ok(files.tree)
}
