//! systemd-boot's entries (UAPI.1 Boot Loader Specification, "Type #1").

use super::attempts::BootAttempts;
use std::time::Duration;

/// The directory of the entries, with a trailing slash.
pub const ENTRIES: &str = "loader/entries/";
const GENERATION_OPTION: &str = "imgbuild.generation=";
const TRIAL_OPTION: &str = "imgbuild.trial=";

/// The paths of a kernel and its initramfs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KernelFiles<'a> {
    Separate {
        kernel: &'a str,
        initramfs: &'a str,
    },
    /// A unified kernel image, used with the cluster's own keys and by images that predate Secure
    /// Boot support.
    Unified(&'a str),
}

/// Renders the boot entry for a generation.
pub fn entry(generation: u32, kernel: KernelFiles<'_>, command_line: &str) -> String {
    let files = match kernel {
        KernelFiles::Separate { kernel, initramfs } => {
            format!("linux /{kernel}\ninitrd /{initramfs}")
        }
        KernelFiles::Unified(image) => format!("efi /{image}"),
    };
    format!(
        "title Generation {generation}\nsort-key imgbuild\nversion {generation}\n{files}\n\
         options {command_line}\n"
    )
}

/// Appends the options that pass the generation number and trial duration to the initramfs.
pub fn with_generation_options(command_line: &str, generation: u32, trial: Duration) -> String {
    let seconds = trial.as_secs();
    format!("{command_line} {GENERATION_OPTION}{generation} {TRIAL_OPTION}{seconds}")
}

/// The inverse of [`with_generation_options`].
pub fn without_generation_options(options: &str) -> String {
    let options: Vec<&str> = options
        .split(' ')
        .filter(|word| !word.starts_with(GENERATION_OPTION) && !word.starts_with(TRIAL_OPTION))
        .collect();
    options.join(" ")
}

/// Returns the path for a new entry. systemd-boot counts attempts by renaming the file
/// (systemd-boot(7), "Boot counting").
pub fn entry_path(generation: u32, attempts: BootAttempts) -> String {
    match attempts {
        BootAttempts::Unlimited => format!("{ENTRIES}{generation}.conf"),
        BootAttempts::Some(left) => format!("{ENTRIES}{generation}+{left}.conf"),
    }
}

/// Parses `3.conf`, `3+2.conf` or `3+2-1.conf`. Returns `None` if the entry does not belong to a
/// generation.
pub fn parse_entry_name(name: &str) -> Option<(u32, BootAttempts)> {
    let name = name.strip_suffix(".conf")?;
    let (generation, attempts) = match name.split_once('+') {
        None => (name, BootAttempts::Unlimited),
        Some((generation, counts)) => {
            let left = counts.split('-').next()?;
            (generation, BootAttempts::Some(left.parse().ok()?))
        }
    };
    Some((generation.parse().ok()?, attempts))
}

/// Like [`parse_entry_name`], for a path on the boot partition.
pub fn parse_entry_path(path: &str) -> Option<(u32, BootAttempts)> {
    parse_entry_name(path.strip_prefix(ENTRIES)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_supports_separate_and_unified_kernels() {
        let kernel = KernelFiles::Separate {
            kernel: "store/a.img",
            initramfs: "store/b.img",
        };
        assert_eq!(
            entry(3, kernel, "quiet a=b"),
            "title Generation 3\nsort-key imgbuild\nversion 3\n\
             linux /store/a.img\ninitrd /store/b.img\noptions quiet a=b\n"
        );
        let text = entry(4, KernelFiles::Unified("EFI/imgbuild/linux.efi"), "quiet");
        assert!(
            text.ends_with("\nefi /EFI/imgbuild/linux.efi\noptions quiet\n"),
            "{text}"
        );
    }
}
