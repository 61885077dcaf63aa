//! What a PC's BIOS starts: GRUB, in front of the boot partition.
//!
//! GRUB's own part only reads `overlays/vm/grub.cfg` from the boot partition, which chooses a generation.

use imgbuild_base::{Kind, Tree};
use imgbuild_formats::boot_partition::FIRST_START;
use imgbuild_formats::gpt;
use imgbuild_formats::grub::{self, GrubError, GrubFiles, GrubLoader, LoaderFeatures};

/// The sector from which GRUB's core lies: the first that a GPT leaves.
pub const CORE_SECTOR: u64 = gpt::FIRST_USABLE;

/// What it takes to read and write a file of a FAT partition, to decide, and to start Linux.
const MODULES: [&str; 8] = [
    "biosdisk",
    "part_gpt",
    "fat",
    "linux",
    "normal",
    "configfile",
    "loadenv",
    "test",
];

/// Where `overlays/vm/grub.cfg` is on the boot partition.
pub(super) const SCRIPT: &str = "loader/grub.cfg";

/// The root of the first partition of the disk that was booted.
const ROOT: &str = "(,gpt1)/";

#[derive(Debug, thiserror::Error)]
pub enum BiosError {
    #[error("making GRUB's core for a BIOS: {0} (its package is grub-pc-bin)")]
    Grub(#[from] GrubError),
}

/// GRUB, which is the same for all images of its package.
pub(super) fn loader(folder: &Tree) -> Result<GrubLoader, BiosError> {
    let files: GrubFiles<'_> = folder
        .iter()
        .filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) => Some((path.as_str(), body.bytes().as_ref())),
            _ => None,
        })
        .collect();
    let features = LoaderFeatures {
        modules: &MODULES,
        // What follows the first line is reached where that could start nothing.
        commands: &format!(
            "source /{SCRIPT}\nset generation=0\nset trial=\nsource /{FIRST_START}\n"
        ),
        prefix: ROOT,
        sector: CORE_SECTOR,
    };
    Ok(grub::assemble(&files, &features)?)
}
