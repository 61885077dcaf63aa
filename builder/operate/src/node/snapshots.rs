//! A member's automatic snapshots, as `agent.d/snapshots` reports them.

use imgbuild_base::ByteSize;
use imgbuild_recipe::resolved::Period;

/// Empty if the node takes no snapshots, or its agent is too old to report them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeSnapshots {
    /// Seconds between snapshots.
    period: Option<u64>,
    pub local: Option<LastSnapshot>,
    /// The last one that the object storage has confirmed.
    pub off_site: Option<LastSnapshot>,
    /// Set if the last snapshot did not fit on the disk.
    pub missing_space: Option<ByteSize>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LastSnapshot {
    /// In seconds, by the node's clock, or `None` if there is no snapshot.
    pub age: Option<u64>,
    /// Seconds without a new one. Unlike the age, it does not grow with a power cut or a jump of the
    /// clock, until an attempt fails.
    missed: u64,
}

impl NodeSnapshots {
    /// Parses the line `snapshot KEY VALUE`.
    pub(super) fn parse_line(&mut self, key: &str, value: &str) {
        let number = value.parse().ok();
        match key {
            "every" => {
                let mut periods = Period::ALL.into_iter();
                let period = periods.find(|period| period.as_str() == value);
                self.period = period.and_then(Period::seconds);
            }
            "local" => self.local.get_or_insert_default().age = number,
            "local-missed" => self.local.get_or_insert_default().missed = number.unwrap_or(0),
            "off-site" => self.off_site.get_or_insert_default().age = number,
            "off-site-missed" => self.off_site.get_or_insert_default().missed = number.unwrap_or(0),
            "missing-space" => self.missing_space = number.map(ByteSize::bytes),
            _ => {}
        }
    }

    /// Whether the member has missed two periods since `last`.
    pub fn is_overdue(&self, last: LastSnapshot) -> bool {
        self.period.is_some_and(|period| last.missed > 2 * period)
    }

    /// Whether `last` exists, and is from the last two periods.
    pub fn is_recent(&self, last: LastSnapshot) -> bool {
        let limits = last.age.zip(self.period);
        limits.is_some_and(|(age, period)| age <= 2 * period)
    }
}
