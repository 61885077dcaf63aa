//! Overrides for the owner and mode of packaged files (dpkg-statoverride(1)).

use std::collections::BTreeMap;
use std::fmt::Write as _;

/// dpkg's override file, with one `USER GROUP MODE PATH` line per entry.
pub(crate) const FILE: &str = "/var/lib/dpkg/statoverride";

/// The owner and mode to apply to a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StatOverride {
    /// A user name or `#UID`.
    pub(crate) user: String,
    /// A group name or `#GID`.
    pub(crate) group: String,
    pub(crate) mode: u16,
}

/// All overrides, keyed by absolute path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StatOverrides(BTreeMap<String, StatOverride>);

impl StatOverrides {
    /// Parses dpkg's override file, skipping malformed lines.
    pub(crate) fn parse(text: &str) -> Self {
        let lines = text.lines().filter_map(|line| {
            let mut words = line.splitn(4, ' ');
            let (user, group) = (words.next()?, words.next()?);
            let mode = u16::from_str_radix(words.next()?, 8).ok()?;
            let wanted = StatOverride {
                user: user.to_owned(),
                group: group.to_owned(),
                mode,
            };
            Some((words.next()?.to_owned(), wanted))
        });
        Self(lines.collect())
    }

    pub(crate) fn render(&self) -> String {
        let mut text = String::new();
        for (path, wanted) in &self.0 {
            let _ = writeln!(text, "{}", wanted.format_line(path));
        }
        text
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &StatOverride)> {
        self.0.iter().map(|(path, wanted)| (path.as_str(), wanted))
    }

    pub(crate) fn get(&self, path: &str) -> Option<&StatOverride> {
        self.0.get(path)
    }

    pub(crate) fn add(&mut self, path: &str, wanted: StatOverride) {
        self.0.insert(path.to_owned(), wanted);
    }

    /// Removes the override for `path`. Returns `true` if it existed.
    pub(crate) fn remove(&mut self, path: &str) -> bool {
        self.0.remove(path).is_some()
    }
}

impl StatOverride {
    /// Formats the override as a line of dpkg's override file.
    pub(crate) fn format_line(&self, path: &str) -> String {
        let Self { user, group, mode } = self;
        format!("{user} {group} {mode:o} {path}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overrides_round_trip() {
        let text = "root messagebus 4754 /usr/lib/dbus-1.0/dbus-daemon-launch-helper\n";
        assert_eq!(StatOverrides::parse(text).render(), text);
    }
}
