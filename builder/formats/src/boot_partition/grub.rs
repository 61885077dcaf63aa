//! GRUB's environment block and start files, which `overlays/vm/grub.cfg` reads.

use super::attempts::Choice;

/// The path of the environment block.
pub const ENVIRONMENT: &str = "loader/grubenv";
/// The block fills exactly one sector, so writing it is atomic.
const ENVIRONMENT_SIZE: usize = 512;

/// A kernel option with a quote or a backslash, which GRUB would pass on with an extra backslash.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "GRUB cannot pass {0:?} to the kernel: remove quotes and backslashes from kernel.args, or \
     set image.firmware to \"uefi\""
)]
pub struct OptionError(String);

/// Returns the GRUB script that boots a kernel. `grub.cfg` sets `$generation` and `$trial`.
pub fn start_file(
    kernel: &str,
    initramfs: &str,
    command_line: &str,
) -> Result<String, OptionError> {
    let mut options = String::new();
    for option in command_line.split_whitespace() {
        if option.contains(['\'', '"', '\\']) {
            return Err(OptionError(option.to_owned()));
        }
        options.extend([" '", option, "'"]);
    }
    Ok(format!(
        "linux /{kernel}{options} imgbuild.generation=$generation $trial\ninitrd /{initramfs}\nboot\n"
    ))
}

/// Renders the environment block for `choice` and its generations' start files (GRUB manual,
/// "Environment block").
pub fn environment(choice: &Choice, good_start: &str, next_start: &str) -> String {
    let Choice {
        good, next, tries, ..
    } = choice;
    let seconds = choice
        .trial_seconds
        .map_or_default(|seconds| seconds.to_string());
    let lines = format!(
        "# GRUB Environment Block\ngood={good}\ngood_start={good_start}\nnext={next}\n\
         next_start={next_start}\ntries={tries}\nseconds={seconds}\n"
    );
    format!("{lines:#<ENVIRONMENT_SIZE$}")
}

/// Parses an environment block. Older images have only `good`, `good_start` and `tries`.
pub fn parse_environment(text: &str) -> Option<Choice> {
    fn parse_variable<T: std::str::FromStr>(text: &str, prefix: &str) -> Option<T> {
        text.lines()
            .find_map(|line| line.strip_prefix(prefix)?.parse().ok())
    }
    let good = parse_variable(text, "good=")?;
    Some(Choice {
        good,
        next: parse_variable(text, "next=").unwrap_or(good),
        tries: parse_variable(text, "tries=").unwrap_or(0),
        trial_seconds: parse_variable(text, "seconds="),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kernel_options_are_quoted_or_rejected() {
        assert_eq!(
            start_file("k", "i", "console=ttyS0,115200 a=$b;{c}\n").unwrap(),
            "linux /k 'console=ttyS0,115200' 'a=$b;{c}' imgbuild.generation=$generation $trial\n\
             initrd /i\nboot\n"
        );
        assert_eq!(
            start_file("k", "i", "quiet path=C:\\dos"),
            Err(OptionError("path=C:\\dos".to_owned()))
        );
    }

    #[test]
    fn parses_environment_of_older_image() {
        let text = "# GRUB Environment Block\ngood=0\ngood_start=loader/factory.cfg\ntries=0\n###";
        assert_eq!(parse_environment(text), Some(Choice::confirmed(0)));
    }
}
