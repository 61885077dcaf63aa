use imgbuild_base::{Epoch, EpochError};
use time::OffsetDateTime;

/// Certificates are backdated by one day, to allow for slow clocks.
pub const BACKDATED_SECONDS: u64 = 86_400;

/// A certificate's validity period (RFC 5280 4.1.2.5), inclusive at both ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Validity {
    not_before: Epoch,
    not_after: Epoch,
}

/// An invalid validity period.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValidityError {
    #[error("a certificate cannot be valid for {0} days: expected at least 1")]
    Empty(u32),
    /// The period ends after the maximum [`Epoch`].
    #[error("{0} days from the lock's epoch is too late: {1}")]
    TooLate(u32, EpochError),
}

impl Validity {
    /// Creates a period that ends `days` after `now`, with its start backdated by
    /// [`BACKDATED_SECONDS`].
    ///
    /// # Errors
    /// Returns [`ValidityError`] if `days` is zero or the period extends past 2106.
    pub fn starting(now: Epoch, days: u32) -> Result<Self, ValidityError> {
        if days == 0 {
            return Err(ValidityError::Empty(days));
        }
        let end = now.seconds() + u64::from(days) * 86_400;
        let not_after =
            Epoch::try_from(end).map_err(|error| ValidityError::TooLate(days, error))?;
        let start = now.seconds_u32();
        let back = u32::try_from(BACKDATED_SECONDS).unwrap_or(u32::MAX);
        Ok(Self {
            not_before: Epoch::from_u32(start.saturating_sub(back)),
            not_after,
        })
    }

    /// Clamps the start to that of `authority`, since a certificate cannot be valid before its CA.
    pub fn not_before_that_of(self, authority: Self) -> Self {
        Self {
            not_before: self.not_before.max(authority.not_before),
            not_after: self.not_after,
        }
    }

    /// Clamps the end to that of `authority`.
    pub fn not_after_that_of(self, authority: Self) -> Self {
        Self {
            not_before: self.not_before,
            not_after: self.not_after.min(authority.not_after),
        }
    }

    pub(crate) const fn from_certificate_times(not_before: Epoch, not_after: Epoch) -> Self {
        Self {
            not_before,
            not_after,
        }
    }

    pub const fn not_before(self) -> Epoch {
        self.not_before
    }

    pub const fn not_after(self) -> Epoch {
        self.not_after
    }
}

/// Converts a timestamp to the type that rcgen expects.
pub(crate) fn to_date_time(epoch: Epoch) -> OffsetDateTime {
    OffsetDateTime::from_unix_timestamp(i64::from(epoch.seconds_u32()))
        .unwrap_or(OffsetDateTime::UNIX_EPOCH)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn validity_is_backdated_by_one_day() {
        let now = Epoch::from_u32(1_000_000);
        let validity = Validity::starting(now, 365).unwrap();
        assert_eq!(validity.not_before(), Epoch::from_u32(1_000_000 - 86_400));
        assert_eq!(
            validity.not_after(),
            Epoch::from_u32(1_000_000 + 365 * 86_400)
        );
    }

    #[test]
    fn rejects_empty_and_overlong_periods() {
        let now = Epoch::from_u32(1_780_000_000);
        assert_eq!(Validity::starting(now, 0), Err(ValidityError::Empty(0)));
        assert_matches!(
            Validity::starting(now, 40_000),
            Err(ValidityError::TooLate(40_000, _))
        );
    }
}
