//! What a PC's BIOS starts: GRUB, in front of the boot partition.
//!
//! GRUB's own part only reads `overlays/vm/grub.cfg` from the boot partition, which chooses a generation.
//! That has a file which starts it ([`start`]).

use super::partition::FIRST_START;
use imgbuild_base::{Kind, Tree};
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
/// Where it notes which generation it starts.
pub(super) const ENVIRONMENT: &str = "loader/grubenv";
/// The size of that file in bytes: a sector, which is written whole or not at all.
const ENVIRONMENT_SIZE: usize = 512;

/// The root of the first partition of the disk that was booted.
const ROOT: &str = "(,gpt1)/";

#[derive(Debug, thiserror::Error)]
pub enum BiosError {
    #[error("making GRUB's core for a BIOS: {0} (its package is grub-pc-bin)")]
    Grub(#[from] GrubError),
    #[error(
        "GRUB cannot pass {0:?} to the kernel: remove quotes and backslashes from kernel.args, or \
         set image.firmware to \"uefi\""
    )]
    Word(String),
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

/// What has GRUB start a kernel with its initramfs, which are files of the boot partition, and with these
/// words. `overlays/vm/grub.cfg` adds which generation it is.
pub fn start(kernel: &str, initramfs: &str, command_line: &str) -> Result<String, BiosError> {
    let words = words(command_line)?;
    Ok(format!(
        "linux /{kernel}{words} imgbuild.generation=$generation $trial\ninitrd /{initramfs}\nboot\n"
    ))
}

/// What says that the image is as it was made (GRUB manual, "Environment block").
pub(super) fn first_environment() -> String {
    let lines = format!("# GRUB Environment Block\ngood=0\ngood_start={FIRST_START}\ntries=0\n");
    format!("{lines:#<ENVIRONMENT_SIZE$}")
}

/// The kernel's words as GRUB reads them, each after a blank.
fn words(command_line: &str) -> Result<String, BiosError> {
    let mut text = String::new();
    for word in command_line.split_whitespace() {
        // GRUB puts a backslash before these when it hands the words on.
        if word.contains(['\'', '"', '\\']) {
            return Err(BiosError::Word(word.to_owned()));
        }
        text.extend([" '", word, "'"]);
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_reach_the_kernel_as_they_are_or_not_at_all() {
        let line = "console=ttyS0,115200 a=$b;{c} quiet\n";
        assert_eq!(
            words(line).unwrap(),
            " 'console=ttyS0,115200' 'a=$b;{c}' 'quiet'"
        );
        let error = words("quiet path=C:\\dos").unwrap_err();
        assert!(matches!(&error, BiosError::Word(word) if word == "path=C:\\dos"));
    }
}
