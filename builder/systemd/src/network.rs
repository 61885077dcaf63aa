//! The `[Match]` section of systemd.network(5). networkd configures an interface from the first
//! matching file in the order of their names, and ignores the others.

use crate::syntax::{UnitFile, split_words};
use globset::Glob;

/// The properties of a network interface that are known before the node boots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownInterface {
    pub name: String,
    pub mac: Option<String>,
    /// The `Kind=` of its .netdev file, if it has one.
    pub kind: Option<String>,
}

/// Whether a file matches an interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Matches {
    No,
    /// It depends on the machine.
    Maybe,
    Yes,
}

impl KnownInterface {
    pub fn matches(&self, file: &UnitFile) -> Matches {
        let conditions = file.keys("Match").into_iter();
        let results =
            conditions.map(
                |key| match self.test_condition(key, &file.values("Match", key)) {
                    Some(true) => Matches::Yes,
                    Some(false) => Matches::No,
                    None => Matches::Maybe,
                },
            );
        results.min().unwrap_or(Matches::No)
    }

    fn test_condition(&self, key: &str, lines: &[&str]) -> Option<bool> {
        let card = [("eth", "ether"), ("wlan", "wlan")]
            .into_iter()
            .find_map(|(prefix, card)| self.name.starts_with(prefix).then_some(card));
        let value = match (key, self.kind.as_deref()) {
            ("Name", _) => Some(self.name.as_str()),
            ("Kind", Some(kind))
            | ("Type", Some(kind @ ("vlan" | "bond" | "bridge" | "wireguard"))) => Some(kind),
            ("Kind", None) if card.is_some() => None,
            ("Type", None) => Some(card?),
            ("MACAddress" | "PermanentMACAddress", _) => {
                let digits = |mac: &str| mac.replace([':', '-', '.'], "").to_ascii_lowercase();
                let own = digits(self.mac.as_ref()?);
                let mut listed = lines.iter().flat_map(|line| line.split_whitespace());
                return Some(listed.any(|mac| digits(mac) == own));
            }
            _ => return None,
        };
        Some(matches_patterns(value, lines))
    }
}

/// A line that starts with `!` excludes its patterns.
fn matches_patterns(value: Option<&str>, lines: &[&str]) -> bool {
    let is_listed = |line: &&str| {
        let patterns = split_words(line.trim_start_matches('!'));
        let mut globs = patterns.iter().filter_map(|it| Glob::new(it).ok());
        value.is_some_and(|value| globs.any(|glob| glob.compile_matcher().is_match(value)))
    };
    let (excluded, included): (Vec<&str>, Vec<&str>) =
        lines.iter().partition(|line| line.starts_with('!'));
    !excluded.iter().any(is_listed) && (included.is_empty() || included.iter().any(is_listed))
}
