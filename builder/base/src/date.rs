//! Human-readable dates.

use crate::Epoch;
use time::OffsetDateTime;
use time::macros::format_description;

/// In seconds.
pub const DAY: u64 = 24 * 60 * 60;

/// Formats a timestamp as an ISO 8601 date.
pub fn date(epoch: Epoch) -> String {
    i64::try_from(epoch.seconds())
        .ok()
        .and_then(|seconds| OffsetDateTime::from_unix_timestamp(seconds).ok())
        .and_then(|time| {
            time.format(format_description!("[year]-[month]-[day]"))
                .ok()
        })
        .unwrap_or_else(|| epoch.to_string())
}
