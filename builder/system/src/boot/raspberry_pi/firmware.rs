//! The firmware files on a card: a fixed set, plus any that `config.txt` selects.
//!
//! See "Boot options" and "Legacy memory options" in the Raspberry Pi config.txt documentation. If
//! one of these files is missing, the only symptom is a blinking LED.

use crate::boot::error::BootError;
use crate::boot::partition::BootPartition;
use imgbuild_base::{Kind, Tree};
use imgbuild_recipe::values::ConfigLine;

/// Firmware files on every card. The cut-down variants (`cd`) are included because `gpu_mem=16`
/// selects them, and users add that line by hand.
const DEFAULT_FILES: [&str; 9] = [
    "bootcode.bin",
    "start.elf",
    "fixup.dat",
    "start4.elf",
    "fixup4.dat",
    "start_cd.elf",
    "fixup_cd.dat",
    "start4cd.elf",
    "fixup4cd.dat",
];

/// Returns the additional firmware files that a line selects, for both the Pi 2 or 3 and the Pi 4.
fn files_selected_by(line: &ConfigLine) -> Vec<&str> {
    match (line.key(), line.value()) {
        (_, "0") => Vec::new(),
        ("start_x", _) => vec!["start_x.elf", "fixup_x.dat", "start4x.elf", "fixup4x.dat"],
        ("start_debug", _) => vec![
            "start_db.elf",
            "fixup_db.dat",
            "start4db.elf",
            "fixup4db.dat",
        ],
        ("start_file" | "fixup_file", file) => vec![file],
        _ => Vec::new(),
    }
}

/// Copies the required files from `package`, the unpacked raspi-firmware package.
pub(super) fn put(
    files: &mut BootPartition,
    package: &Tree,
    lines: &[ConfigLine],
) -> Result<(), BootError> {
    if !DEFAULT_FILES
        .iter()
        .any(|name| package.file(name).is_some())
    {
        return Err(BootError::Missing {
            what: "the Raspberry Pi's firmware",
            package: "raspi-firmware",
        });
    }
    let selected: Vec<&str> = lines.iter().flat_map(files_selected_by).collect();
    for (path, entry) in package.iter() {
        let name = path.as_str();
        if let Kind::File(body) = &entry.kind
            && (DEFAULT_FILES.contains(&name)
                || name.starts_with("LICENCE")
                || selected.iter().any(|file| is_same_file(file, name)))
        {
            files.put_file(name, body.bytes().clone());
        }
    }
    Ok(())
}

/// Rejects any line that selects a file missing from the card.
pub(super) fn check_named_files(card: &Tree, lines: &[ConfigLine]) -> Result<(), BootError> {
    // Under a filter such as `[pi5]`, a device tree may be meant for a board that this kernel does not support.
    let trees = unfiltered_lines(lines).filter(|line| line.key() == "device_tree");
    let firmware = lines.iter().flat_map(|line| {
        files_selected_by(line)
            .into_iter()
            .map(move |file| (line, file))
    });
    let is_on_card = |file| {
        card.iter()
            .any(|(path, _)| is_same_file(file, path.as_str()))
    };
    let mut named = firmware.chain(trees.map(|line| (line, line.value())));
    match named.find(|(_, file)| !is_on_card(file)) {
        Some((line, file)) => Err(BootError::NoFirmwareFile {
            line: line.clone(),
            file: file.to_owned(),
        }),
        None => Ok(()),
    }
}

/// Whether a name in `config.txt` refers to a path on the card. FAT ignores case.
pub(super) fn is_same_file(name: &str, path: &str) -> bool {
    name.trim_start_matches('/').eq_ignore_ascii_case(path)
}

/// Returns the lines that are not restricted by a filter. A filter applies until `[all]`.
pub(super) fn unfiltered_lines(lines: &[ConfigLine]) -> impl Iterator<Item = &ConfigLine> {
    let mut is_filtered = false;
    lines.iter().filter(move |line| {
        if line.as_str().starts_with('[') {
            is_filtered = !line.as_str().starts_with("[all]");
        }
        !is_filtered
    })
}
