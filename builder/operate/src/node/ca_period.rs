//! The validity of the CA certificates that a running etcd has loaded. See [`crate::node::loaded_ca`].

use imgbuild_base::Epoch;
use imgbuild_pki::Certificate;
use std::fmt;

/// A period in which some CA certificates are all valid. They may be valid for longer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CaPeriod {
    pub from: Epoch,
    pub until: Epoch,
}

/// The CA certificates in the memory of a member's etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadedCa {
    Known(CaPeriod),
    /// An older imgbuild has replaced them, and they cannot be derived again.
    Unknown,
}

impl CaPeriod {
    /// Returns `None` without certificates.
    pub(crate) fn of(certificates: &[Certificate]) -> Option<Self> {
        let periods = certificates.iter().map(|certificate| Self {
            from: certificate.validity().not_before(),
            until: certificate.validity().not_after(),
        });
        periods.reduce(Self::intersect)
    }

    /// Parses the output of `Display`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (from, until) = text.split_once(' ')?;
        Some(Self {
            from: Epoch::from_u32(from.parse().ok()?),
            until: Epoch::from_u32(until.parse().ok()?),
        })
    }

    pub(crate) fn intersect(self, other: Self) -> Self {
        Self {
            from: self.from.max(other.from),
            until: self.until.min(other.until),
        }
    }

    pub(crate) fn contains(self, time: Epoch) -> bool {
        (self.from..=self.until).contains(&time)
    }
}

impl fmt::Display for CaPeriod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.from.seconds(), self.until.seconds())
    }
}
