//! BIOS boot with GRUB, which is embedded before the boot partition.
//!
//! The GRUB core only loads `overlays/vm/grub.cfg` from the boot partition. That script selects the
//! generation.

use imgbuild_base::{Kind, Tree};
use imgbuild_formats::boot_partition::FIRST_START;
use imgbuild_formats::gpt;
use imgbuild_formats::grub::{self, GrubError, GrubFiles, GrubLoader, LoaderFeatures};

/// Start sector of GRUB's core image: the first usable sector after the GPT.
pub const CORE_SECTOR: u64 = gpt::FIRST_USABLE;

/// GRUB modules needed to read and write files on FAT, evaluate conditions and boot Linux.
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

/// Path of `overlays/vm/grub.cfg` on the boot partition.
pub(super) const SCRIPT: &str = "loader/grub.cfg";

/// Root of the first partition on the boot disk.
const ROOT: &str = "(,gpt1)/";

#[derive(Debug, thiserror::Error)]
pub enum BiosError {
    #[error("building GRUB's BIOS core image: {0} (its package is grub-pc-bin)")]
    Grub(#[from] GrubError),
}

/// Assembles the GRUB loader, which depends only on the GRUB package.
pub(super) fn assemble_loader(folder: &Tree) -> Result<GrubLoader, BiosError> {
    let files: GrubFiles<'_> = folder
        .iter()
        .filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) => Some((path.as_str(), body.bytes().as_ref())),
            _ => None,
        })
        .collect();
    let features = LoaderFeatures {
        modules: &MODULES,
        // The lines after the first are a fallback in case the script boots nothing.
        commands: &format!(
            "source /{SCRIPT}\nset generation=0\nset trial=\nsource /{FIRST_START}\n"
        ),
        prefix: ROOT,
        sector: CORE_SECTOR,
    };
    Ok(grub::assemble(&files, &features)?)
}
