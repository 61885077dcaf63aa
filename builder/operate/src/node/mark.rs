//! Identifies one replacement of a member's data.

use std::fmt;
use std::time::UNIX_EPOCH;

/// Part of the names of the old and new data on a node, and of a restored cluster's token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DataTag(pub(crate) u64);

impl DataTag {
    /// Ignores `SOURCE_DATE_EPOCH`, which would repeat a mark.
    pub fn now() -> Self {
        Self(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs())
    }
}

impl fmt::Display for DataTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
