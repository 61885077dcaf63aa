//! Wi-Fi value types. The passphrase itself never appears in a recipe.

use super::country::CODES;
use super::{ValueError, serialize_as_text, value_error};
use serde::Serialize;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

serialize_as_text!(Ssid, Country, EnvName);

/// A wireless network name: 1 to 32 bytes (IEEE 802.11 9.4.2.2) without control characters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct Ssid(String);

impl Ssid {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Ssid {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if (1..=32).contains(&text.len()) && !text.contains(char::is_control) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(text, "an SSID: expected 1 to 32 bytes"))
        }
    }
}

/// A two-letter country code (ISO 3166-1), which determines the allowed channels and transmit
/// power. `00` is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Country([u8; 2]);

impl fmt::Display for Country {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second] = self.0.map(char::from);
        write!(f, "{first}{second}")
    }
}

impl FromStr for Country {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match text.as_bytes() {
            &[first, second] if CODES.split(' ').any(|code| code == text) => {
                Ok(Self([first, second]))
            }
            _ => Err(value_error(
                text,
                "a country code: expected two capital letters (ISO 3166-1), such as DE",
            )),
        }
    }
}

/// An environment variable name (POSIX): letters, digits and `_`, not starting with a digit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct EnvName(String);

impl EnvName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for EnvName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        let starts_well = !text.starts_with(|first: char| first.is_ascii_digit());
        if !text.is_empty() && starts_well && text.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "an environment variable name: expected letters, digits and '_'",
            ))
        }
    }
}

/// A file path on the build host. Relative paths are resolved against the recipe's directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct HostPath(PathBuf);

impl HostPath {
    /// Returns the path as written.
    pub fn as_path(&self) -> &Path {
        &self.0
    }
}

impl FromStr for HostPath {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if text.is_empty() || text.ends_with('/') || text.contains(char::is_control) {
            Err(value_error(text, "a file path"))
        } else {
            Ok(Self(PathBuf::from(text)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_ssids_countries_variables_and_paths() {
        assert_eq!("Café 5".parse::<Ssid>().unwrap().as_str(), "Café 5");
        assert!("".parse::<Ssid>().is_err() && "é".repeat(17).parse::<Ssid>().is_err());
        assert!("a\nb".parse::<Ssid>().is_err());
        assert_eq!("DE".parse::<Country>().unwrap().to_string(), "DE");
        for text in ["", "de", "DEU", "D1", "00"] {
            assert!(text.parse::<Country>().is_err(), "{text}");
        }
        assert!("WIFI_1".parse::<EnvName>().is_ok());
        for text in ["", "1A", "A-B", "$A", "Ä"] {
            assert!(text.parse::<EnvName>().is_err(), "{text}");
        }
        assert!("../wifi.txt".parse::<HostPath>().is_ok());
        assert!("".parse::<HostPath>().is_err() && "dir/".parse::<HostPath>().is_err());
    }
}
