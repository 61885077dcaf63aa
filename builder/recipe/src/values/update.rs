//! Value types for automatic updates.

use super::{San, ValueError, serialize_as_text, value_error, web};
use base64::Engine as _;
use std::fmt;
use std::str::FromStr;

serialize_as_text!(DirectoryUrl, Region, ReleaseKey, UpdateWindow, CheckCommand);

/// The URL of a directory on a web server or in object storage, without a trailing slash.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
pub struct DirectoryUrl(String);

impl DirectoryUrl {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the server's name or address, or `None` if it is not a valid one.
    pub fn host(&self) -> Option<San> {
        let url = web::parse_url(&self.0)?;
        url.host_str()?.trim_matches(['[', ']']).parse().ok()
    }
}

impl FromStr for DirectoryUrl {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        web::parse_directory(text).map(Self).ok_or_else(|| {
            value_error(
                text,
                "a directory URL: expected http:// or https://, a host, an optional :PORT and a path",
            )
        })
    }
}

/// An object storage region such as `eu-central-1`, used in request signatures.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
pub struct Region(String);

impl FromStr for Region {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        if !text.is_empty() && text.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(text, "a region such as eu-central-1"))
        }
    }
}

/// The public key that verifies releases: the second line of a minisign public key file.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
#[display("{text}")]
pub struct ReleaseKey {
    text: String,
    id: u64,
}

impl ReleaseKey {
    /// Returns the key's ID as minisign prints it.
    pub fn id(&self) -> String {
        format!("{:016X}", self.id)
    }
}

impl FromStr for ReleaseKey {
    type Err = ValueError;

    /// Parses the base64 encoding of the algorithm (`Ed`), the key ID (8 bytes) and the public key
    /// (32 bytes).
    fn from_str(text: &str) -> Result<Self, ValueError> {
        let bytes = base64::engine::general_purpose::STANDARD.decode(text.trim());
        let bytes = bytes.unwrap_or_default();
        match bytes
            .strip_prefix(b"Ed")
            .and_then(<[u8]>::split_first_chunk)
        {
            Some((id, key)) if key.len() == 32 => Ok(Self {
                text: text.trim().to_owned(),
                id: u64::from_le_bytes(*id),
            }),
            _ => Err(value_error(
                text,
                "a minisign public key: expected the second line of minisign.pub, which begins with RW",
            )),
        }
    }
}

/// Minutes per day.
const MINUTES_PER_DAY: u16 = 24 * 60;

/// A daily or weekly time window in UTC, such as `02:00-05:00` or `Sat,Sun 22:00-04:00`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct UpdateWindow {
    /// Weekdays in systemd.time(7) syntax. Empty means every day.
    days: String,
    /// Start time in minutes since midnight.
    start: u16,
    /// Duration in minutes.
    length: u16,
}

impl UpdateWindow {
    /// Returns the start time as a calendar expression for systemd timers (systemd.time(7),
    /// "Calendar Events").
    pub fn calendar_expression(&self) -> String {
        let days = if self.days.is_empty() {
            String::new()
        } else {
            format!("{} ", self.days)
        };
        format!("{days}*-*-* {}:00 UTC", format_time(self.start))
    }

    /// Returns the duration in minutes.
    pub const fn minutes(&self) -> u16 {
        self.length
    }
}

fn format_time(minutes: u16) -> String {
    format!("{:02}:{:02}", minutes / 60, minutes % 60)
}

impl fmt::Display for UpdateWindow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.days.is_empty() {
            write!(f, "{} ", self.days)?;
        }
        let end = (self.start + self.length) % MINUTES_PER_DAY;
        write!(f, "{}-{}", format_time(self.start), format_time(end))
    }
}

impl FromStr for UpdateWindow {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let read = || {
            let (days, times) = text.rsplit_once(' ').unwrap_or(("", text));
            let (start, end) = times.split_once('-')?;
            let (start, end) = (parse_time(start)?, parse_time(end)?);
            let length = (MINUTES_PER_DAY + end - start) % MINUTES_PER_DAY;
            let days = days.trim();
            let right = (days.is_empty() || days.split(',').all(is_day)) && length > 0;
            right.then(|| Self {
                days: days.to_owned(),
                start,
                length,
            })
        };
        read().ok_or_else(|| {
            value_error(
                text,
                "a time window: expected \"02:00-05:00\" or \"Sat,Sun 22:00-04:00\"",
            )
        })
    }
}

/// Parses `HH:MM` into minutes since midnight.
fn parse_time(text: &str) -> Option<u16> {
    let (hours, minutes) = text.split_once(':')?;
    let number = |text: &str, below: u16| {
        let digits = text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_digit());
        let number: u16 = text.parse().ok()?;
        (digits && number < below).then_some(number)
    };
    Some(number(hours, 24)? * 60 + number(minutes, 60)?)
}

/// Whether `text` is a weekday or a range of weekdays, such as `Mon` or `Mon..Fri`.
fn is_day(text: &str) -> bool {
    const DAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    DAYS.contains(&first) && DAYS.contains(&last)
}

/// A single-line shell command.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
pub struct CheckCommand(String);

impl FromStr for CheckCommand {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match text.trim() {
            "" => Err(value_error(text, "a command")),
            line if line.contains(char::is_control) => {
                Err(value_error(text, "a single-line command"))
            }
            line => Ok(Self(line.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn converts_windows_to_systemd_calendar() {
        let window: UpdateWindow = "02:00-05:30".parse().unwrap();
        assert_eq!(window.calendar_expression(), "*-*-* 02:00:00 UTC");
        assert_eq!(window.minutes(), 210);
        let window: UpdateWindow = "Mon..Fri,Sun 22:15-04:00".parse().unwrap();
        assert_eq!(
            window.calendar_expression(),
            "Mon..Fri,Sun *-*-* 22:15:00 UTC"
        );
        assert_eq!(window.minutes(), 345);
        assert_eq!(window.to_string(), "Mon..Fri,Sun 22:15-04:00");
        assert!(bad::<UpdateWindow>(&[
            "",
            "02:00",
            "2:00-5:00",
            "24:00-01:00",
            "02:60-03:00",
            "02:00-02:00",
            "Monday 02:00-03:00",
            "Mon,,Tue 02:00-03:00",
            "+2:00-03:00",
        ]));
    }

    #[test]
    fn extracts_host_from_url() {
        for (url, host) in [
            ("https://Images.example.org/home", "images.example.org"),
            ("http://cache:8080", "cache"),
            ("http://me:secret@10.0.0.5:80/x", "10.0.0.5"),
            ("https://[fd00::5]:443/x", "fd00::5"),
        ] {
            let url: DirectoryUrl = url.parse().unwrap();
            assert_eq!(url.host().unwrap().to_string(), host);
        }
    }

    #[test]
    fn validates_minisign_public_keys() {
        assert!(good::<ReleaseKey>(&[
            "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3"
        ]));
        assert!(bad::<ReleaseKey>(&[
            "",
            "untrusted comment: minisign public key",
            "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7",
            "AAQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3",
        ]));
    }

    #[test]
    fn validates_region_names() {
        assert!(good::<Region>(&["us-east-1", "auto"]));
        assert!(bad::<Region>(&["", "EU", "a/b", "a b"]));
    }

    #[test]
    fn check_command_must_be_one_line() {
        assert!(good::<CheckCommand>(&["systemctl is-active nginx", "true"]));
        assert!(bad::<CheckCommand>(&["", " ", "a\nb"]));
    }
}
