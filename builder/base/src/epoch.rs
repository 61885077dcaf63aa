use serde::{Deserialize, Serialize};
use std::fmt;

/// A Unix timestamp in whole seconds. It is limited to 32 unsigned bits (1970 to 2106) so that it
/// fits every on-disk format used here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u64", into = "u64")]
pub struct Epoch(u32);

/// A timestamp that is out of range.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0} is out of range for a timestamp: expected seconds since 1970, at most 4294967295")]
pub struct EpochError(pub String);

impl Epoch {
    /// 1970-01-01T00:00:00Z.
    pub const ZERO: Self = Self(0);

    /// Creates a timestamp from seconds since the Unix epoch.
    pub const fn from_u32(seconds: u32) -> Self {
        Self(seconds)
    }

    /// Returns the seconds since the Unix epoch.
    pub const fn seconds(self) -> u64 {
        self.0 as u64
    }

    /// Returns the seconds since the Unix epoch, for 32-bit formats.
    pub const fn seconds_u32(self) -> u32 {
        self.0
    }

    /// The later of `self` and `other`.
    pub fn max(self, other: Self) -> Self {
        Self(self.0.max(other.0))
    }
}

impl TryFrom<u64> for Epoch {
    type Error = EpochError;

    fn try_from(seconds: u64) -> Result<Self, EpochError> {
        u32::try_from(seconds)
            .map(Self)
            .map_err(|_| EpochError(seconds.to_string()))
    }
}

impl From<Epoch> for u64 {
    fn from(epoch: Epoch) -> Self {
        epoch.seconds()
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
