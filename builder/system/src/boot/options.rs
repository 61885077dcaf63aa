//! Inputs to the boot files other than the base system.

use crate::{Board, OverlayError, Overlays};
use bytes::Bytes;
use imgbuild_base::{Arch, Epoch};
use imgbuild_recipe::values::ConfigLine;
use std::collections::BTreeMap;

/// Options for building the boot files.
#[derive(Clone, Copy, Debug)]
pub struct BootOptions<'a> {
    pub board: Board,
    pub arch: Arch,
    /// Modification time for all files.
    pub epoch: Epoch,
    pub overlays: &'a Overlays,
    /// Additional kernel arguments.
    pub command_line: &'a [String],
    /// Additional lines for a Raspberry Pi's config.txt.
    pub config: &'a [ConfigLine],
    /// User-supplied device tree overlays, by name.
    pub device_trees: &'a BTreeMap<String, Bytes>,
    /// Whether to also support BIOS boot.
    pub bios: bool,
    /// Whether a VM's or PC's first serial port is a kernel console, in addition to the screen.
    pub serial_console: bool,
}

/// Returns the board's kernel command line plus the additional arguments, as a single line.
pub(super) fn command_line(options: &BootOptions<'_>, file: &str) -> Result<String, OverlayError> {
    let text = options.overlays.text(file)?;
    let words: Vec<String> = text
        .split_whitespace()
        .map(str::to_owned)
        .chain(options.command_line.iter().cloned())
        .collect();
    Ok(words.join(" "))
}
