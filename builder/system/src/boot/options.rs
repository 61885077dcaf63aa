//! What the boot files depend on in addition to the base.

use crate::{Board, OverlayError, Overlays};
use bytes::Bytes;
use imgbuild_base::{Arch, Epoch};
use imgbuild_recipe::values::ConfigLine;
use std::collections::BTreeMap;

/// What the boot files depend on in addition to the base.
#[derive(Clone, Copy, Debug)]
pub struct BootOptions<'a> {
    pub board: Board,
    pub arch: Arch,
    /// The time of every file.
    pub epoch: Epoch,
    pub overlays: &'a Overlays,
    /// Additional words for the kernel's command line.
    pub command_line: &'a [String],
    /// Additional lines for a Raspberry Pi's config.txt.
    pub config: &'a [ConfigLine],
    /// Device tree overlays of the user's, by name.
    pub device_trees: &'a BTreeMap<String, Bytes>,
    /// Whether a PC's BIOS shall start it as well.
    pub bios: bool,
}

/// The board's command line with the additional words, on one line.
pub(super) fn command_line(options: &BootOptions<'_>, file: &str) -> Result<String, OverlayError> {
    let text = options.overlays.text(file)?;
    let own = text.split_whitespace().map(str::to_owned);
    let words: Vec<String> = own.chain(options.command_line.iter().cloned()).collect();
    Ok(words.join(" "))
}
