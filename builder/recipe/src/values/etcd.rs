//! Value types for etcd settings.

use super::{ValueError, serialize_as_text, value_error};
use std::fmt;
use std::num::{NonZeroU32, NonZeroU64};
use std::str::FromStr;

serialize_as_text!(ClusterToken, AutoCompaction);

/// etcd's `initial-cluster-token`: 1 to 64 printable ASCII characters that need no quoting in a
/// unit, an environment file or YAML.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct ClusterToken(String);

impl ClusterToken {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for ClusterToken {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_');
        if (1..=64).contains(&text.len()) && text.bytes().all(allowed) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a cluster token: 1 to 64 letters, digits, '.', '-' or '_'",
            ))
        }
    }
}

/// The policy for automatically compacting old revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AutoCompaction {
    /// Compaction is left to a client such as kube-apiserver.
    Off,
    /// Compacts revisions older than `minutes` (`auto-compaction-mode: periodic`).
    Periodic {
        /// The retention period.
        minutes: NonZeroU32,
    },
    /// Keeps only the latest `count` revisions (`auto-compaction-mode: revision`).
    Revisions { count: NonZeroU64 },
}

impl fmt::Display for AutoCompaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.pad("off"),
            Self::Periodic { minutes } if minutes.get() % 60 == 0 => {
                write!(f, "{}h", minutes.get() / 60)
            }
            Self::Periodic { minutes } => write!(f, "{minutes}m"),
            Self::Revisions { count } => write!(f, "{count} revisions"),
        }
    }
}

impl FromStr for AutoCompaction {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let bad = || {
            value_error(
                text,
                "an auto-compaction setting: expected \"off\", an age such as \"8h\" or \"30m\", or a \
                 number such as \"1000 revisions\"",
            )
        };
        if text == "off" {
            return Ok(Self::Off);
        }
        let digits = text.bytes().take_while(u8::is_ascii_digit).count();
        let (number, unit) = text.split_at(digits);
        let minutes = |scale: u32| {
            let number: u32 = number.parse().ok()?;
            NonZeroU32::new(number.checked_mul(scale)?)
        };
        match unit {
            "m" => minutes(1).map(|minutes| Self::Periodic { minutes }),
            "h" => minutes(60).map(|minutes| Self::Periodic { minutes }),
            " revisions" => number.parse().ok().map(|count| Self::Revisions { count }),
            _ => None,
        }
        .ok_or_else(bad)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn validates_cluster_tokens() {
        assert!(good::<ClusterToken>(&["etcd-cluster-0", "A.b_c"]));
        assert!(bad::<ClusterToken>(&["", "a b", "a'b", &"x".repeat(65)]));
    }

    #[test]
    fn auto_compaction_round_trips() {
        for text in ["off", "8h", "30m", "1000 revisions"] {
            assert_eq!(text.parse::<AutoCompaction>().unwrap().to_string(), text);
        }
        assert!(bad::<AutoCompaction>(&[
            "",
            "0h",
            "8",
            "8d",
            "99999999h",
            "revisions"
        ]));
    }
}
