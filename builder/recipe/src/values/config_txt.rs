//! Lines of the Raspberry Pi firmware's `config.txt`.

use super::{SourcePath, ValueError, serialize_as_text, value_error};
use std::str::FromStr;

serialize_as_text!(ConfigLine);

/// Maximum line length that the firmware reads (raspberrypi.com, "config.txt": lines are limited to
/// 98 characters).
const MAX_LINE_LEN: usize = 98;

/// One line of `config.txt`: a setting, as in `gpu_mem=16`, or a filter, as in `[pi4]`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct ConfigLine(String);

impl ConfigLine {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the name of the setting.
    pub fn key(&self) -> &str {
        let end = self.0.find(['=', ' ']);
        self.0
            .get(..end.unwrap_or(self.0.len()))
            .unwrap_or_default()
    }

    /// Returns the value after `=`, without any trailing comment.
    pub fn value(&self) -> &str {
        let value = self.0.split_once('=').map_or("", |(_, value)| value);
        value.split_whitespace().next().unwrap_or_default()
    }

    /// Returns the device tree overlay that this line loads, if any.
    pub fn overlay(&self) -> Option<&str> {
        let value = self.0.strip_prefix("dtoverlay=")?;
        let name = value.split([',', ':']).next()?.trim();
        Some(name).filter(|name| !name.is_empty())
    }

    /// Returns the path of a user-supplied overlay, next to the recipe.
    pub fn overlay_file(&self) -> Option<SourcePath> {
        format!("{}.dtbo", self.overlay()?).parse().ok()
    }
}

impl FromStr for ConfigLine {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let printable = text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
        if printable && (1..=MAX_LINE_LEN).contains(&text.len()) && text.trim() == text {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a line of config.txt: expected at most 98 printable ASCII characters, which is all that \
                 the firmware reads",
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn accepts_only_lines_that_the_firmware_can_read() {
        assert!(good::<ConfigLine>(&[
            "gpu_mem=16",
            "[pi4]",
            "# mine",
            &"x".repeat(98)
        ]));
        assert!(bad::<ConfigLine>(&[
            "",
            " a=1",
            "a\nb",
            "ä=1",
            &"x".repeat(99)
        ]));
    }

    #[test]
    fn extracts_key_and_overlay() {
        let line = |text: &str| text.parse::<ConfigLine>().unwrap();
        assert_eq!(line("initramfs a followkernel").key(), "initramfs");
        assert_eq!(
            line("dtoverlay=pi4-spidev,x=1").overlay(),
            Some("pi4-spidev")
        );
        assert_eq!(line("dtoverlay=").overlay(), None);
        assert_eq!(line("gpu_mem=16").overlay(), None);
        let file = line("dtoverlay=mine:a=1").overlay_file().unwrap();
        assert_eq!(file.to_string(), "mine.dtbo");
    }
}
