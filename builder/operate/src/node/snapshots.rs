//! A member's automatic snapshots, as `agent.d/snapshots` reports them.

const HOUR: u64 = 60 * 60;
/// Allows for the timer's random delay, and for saving and uploading.
const GRACE: u64 = HOUR;

/// Empty if the node takes no snapshots, or its agent is too old to report them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeSnapshots {
    /// Seconds between snapshots.
    interval: Option<u64>,
    pub local: Option<LastSnapshot>,
    /// The last one that the object storage has confirmed.
    pub off_site: Option<LastSnapshot>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastSnapshot {
    /// In seconds, or `None` if there is no snapshot yet.
    pub age: Option<u64>,
}

impl NodeSnapshots {
    /// Parses the line `snapshot KEY VALUE`.
    pub(super) fn parse_line(&mut self, key: &str, value: &str) {
        let age = value.parse().ok();
        match (key, value) {
            ("every", "hourly") => self.interval = Some(HOUR),
            ("every", "daily") => self.interval = Some(24 * HOUR),
            ("every", "weekly") => self.interval = Some(7 * 24 * HOUR),
            ("local", _) => self.local = Some(LastSnapshot { age }),
            ("off-site", _) => self.off_site = Some(LastSnapshot { age }),
            _ => {}
        }
    }

    /// Whether a node that has run for `uptime` seconds should have a newer snapshot than `last`.
    pub fn is_overdue(&self, last: LastSnapshot, uptime: u64) -> bool {
        self.interval
            .is_some_and(|interval| last.age.unwrap_or(uptime) > interval + GRACE)
    }
}
