//! A Raspberry Pi's start files, and the file in which its initramfs counts boot attempts.
//!
//! The firmware cannot choose between systems. Instead, the first lines of `config.txt` are a copy of a start
//! file. All start files have the same length and fit into one sector, so replacing those lines is atomic.

use super::attempts::Choice;

/// The path of the file that records the [`Choice`]. It does not exist before the first deploy.
pub const CHOSEN: &str = "generations/chosen";
const CHOSEN_SIZE: usize = 32;
const START_FILE_SIZE: usize = 256;

/// Returns the first lines of `config.txt`, which select the given files. Later lines can override
/// them.
pub fn start_file(kernel: &str, initramfs: &str, command_line: &str) -> String {
    start_file_with_prefix(None, kernel, initramfs, command_line)
}

/// Like [`start_file`], but with an `os_prefix`, which the firmware prepends to these file names
/// and to that of the board's device tree. Overlays stay shared as long as no `overlays/README`
/// exists under the prefix.
pub fn start_file_with_prefix(
    os_prefix: Option<&str>,
    kernel: &str,
    initramfs: &str,
    command_line: &str,
) -> String {
    let prefix = os_prefix.map_or_default(|prefix| format!("os_prefix={prefix}\n"));
    let lines = format!(
        "# `imgbuild deploy` overwrites the first 256 bytes. Add your own lines below.\n{prefix}kernel={kernel}\n\
         initramfs {initramfs} followkernel\ncmdline={command_line}\n"
    );
    // Pad with a comment line.
    format!("{lines:#<width$}\n", width = START_FILE_SIZE - 1)
}

/// Renders the contents of [`CHOSEN`].
pub fn chosen(choice: &Choice) -> String {
    let Choice {
        good, next, tries, ..
    } = choice;
    let line = match choice.trial_seconds {
        Some(seconds) => format!("{good} {next} {tries} {seconds}"),
        None => format!("{good} {next} {tries}"),
    };
    format!("{line:<width$}\n", width = CHOSEN_SIZE - 1)
}

/// Parses [`CHOSEN`]. Returns `None` if it is damaged, in which case the initramfs boots generation 0.
pub fn parse_chosen(text: &str) -> Option<Choice> {
    let mut words = text.split_ascii_whitespace();
    Some(Choice {
        good: words.next()?.parse().ok()?,
        next: words.next()?.parse().ok()?,
        tries: words.next()?.parse().ok()?,
        trial_seconds: words.next().and_then(|seconds| seconds.parse().ok()),
    })
}
