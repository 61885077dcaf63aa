//! What a Raspberry Pi starts: its firmware, which reads `config.txt`.
//!
//! The firmware cannot choose between systems. But a write of one sector happens or does not, so the first
//! lines of `config.txt` ([`start`]), which name kernel, initramfs and command line, always have the same
//! length within the first sector: replacing them switches to another system atomically.

mod boards;
mod device_trees;
mod fdt;
mod firmware;

pub use boards::PiBoards;

use super::error::BootError;
use super::options::{BootOptions, command_line};
use super::partition::{BootPartition, FIRST_START, INITRAMFS, KERNEL, PI_COMMAND_LINE};
use crate::BaseSystem;
use imgbuild_base::Tree;
use imgbuild_recipe::values::ConfigLine;

/// The length in bytes of what [`start`] makes.
const START: usize = 256;

/// The first lines of `config.txt`, which have these files of the boot partition started. Lines that
/// follow may change that again: the last one counts.
#[must_use]
pub fn start(kernel: &str, initramfs: &str, command_line: &str) -> String {
    start_with_prefix(None, kernel, initramfs, command_line)
}

/// Like [`start`]. The firmware puts `os_prefix` before these names and before the name of the board's device tree.
/// Overlays stay shared, as long as there is no file `overlays/README` with that prefix.
pub fn start_with_prefix(
    os_prefix: Option<&str>,
    kernel: &str,
    initramfs: &str,
    command_line: &str,
) -> String {
    let prefix = os_prefix.map_or_else(String::new, |prefix| format!("os_prefix={prefix}\n"));
    let lines = format!(
        "# `imgbuild deploy` overwrites the first 256 bytes. Add your own lines below.\n{prefix}kernel={kernel}\n\
         initramfs {initramfs} followkernel\ncmdline={command_line}\n"
    );
    // A comment fills them up.
    format!("{lines:#<width$}\n", width = START - 1)
}

/// The recipe's lines of `config.txt`.
fn own_lines(lines: &[ConfigLine]) -> String {
    let head = (!lines.is_empty()).then_some("# From `image.config_txt` in the recipe.\n");
    let lines = lines.iter().map(|line| format!("{line}\n"));
    head.map(str::to_owned).into_iter().chain(lines).collect()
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
    firmware::put(&mut files, &base.firmware, options.config)?;
    device_trees::put(&mut files, base, options)?;
    firmware::check_named_files(&files.tree, options.config)?;
    let arch = options.arch.debian();
    let mut environment = minijinja::Environment::new();
    environment.set_keep_trailing_newline(true);
    let config = environment.render_str(
        options.overlays.text("pi/config.txt")?,
        minijinja::context!(arch),
    )?;
    let command_line = command_line(options, "pi/cmdline.txt")?;
    let own = own_lines(options.config);
    let start = start(KERNEL, INITRAMFS, PI_COMMAND_LINE);
    files.put("config.txt", format!("{start}{config}{own}"));
    files.put(FIRST_START, start);
    files.put(PI_COMMAND_LINE, format!("{command_line}\n"));
    files.put(KERNEL, base.kernel.image.clone());
    files.put(INITRAMFS, initramfs);
    Ok(files.tree)
}
