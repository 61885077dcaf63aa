//! Preset files, in which a distribution or an administrator lists the units to enable
//! (systemd.preset(5)).

use crate::syntax::split_words;
use std::collections::BTreeMap;

/// The preset action for a unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Preset {
    /// Enable the unit or, for a template, any listed instances.
    Enable(Vec<String>),
    Disable,
    /// Leave the unit unchanged.
    Ignore,
}

/// The rules from all preset files, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Presets {
    rules: Vec<(String, Preset)>,
}

impl Presets {
    /// Parses `(name, text)` pairs. For duplicate names, the first file wins. Lines that are not
    /// rules are ignored, as in systemd.
    pub fn parse<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut by_name: BTreeMap<&str, &str> = BTreeMap::new();
        for (name, text) in files {
            by_name.entry(name).or_insert(text);
        }
        let lines = by_name
            .into_values()
            .flat_map(str::lines)
            .filter(|line| !line.trim_start().starts_with(['#', ';']));
        Self {
            rules: lines.filter_map(parse_rule).collect(),
        }
    }

    /// Returns the action of the first matching rule. Units are enabled by default.
    pub fn of(&self, unit: &str) -> Preset {
        let rule = self
            .rules
            .iter()
            .find(|(pattern, _)| matches_glob(pattern.as_bytes(), unit.as_bytes()));
        match rule {
            Some((_, preset)) => preset.clone(),
            None => Preset::Enable(Vec::new()),
        }
    }
}

fn parse_rule(line: &str) -> Option<(String, Preset)> {
    let words = split_words(line);
    let (verb, rest) = words.split_first()?;
    let (pattern, instances) = rest.split_first()?;
    let preset = match (verb.as_str(), instances) {
        ("enable", instances) => Preset::Enable(instances.to_vec()),
        ("disable", []) => Preset::Disable,
        ("ignore", []) => Preset::Ignore,
        _ => return None,
    };
    Some((pattern.clone(), preset))
}

/// Whether a glob matches the whole name, like fnmatch(3) with `FNM_NOESCAPE`.
fn matches_glob(pattern: &[u8], name: &[u8]) -> bool {
    match (pattern, name) {
        ([], name) => name.is_empty(),
        ([b'*', rest @ ..], name) => (0..=name.len())
            .any(|skipped| matches_glob(rest, name.get(skipped..).unwrap_or_default())),
        (_, []) => false,
        ([b'?', rest @ ..], [_, name @ ..]) => matches_glob(rest, name),
        ([b'[', rest @ ..], [letter, name @ ..]) => match match_class(rest, *letter) {
            Some((inside, rest)) => inside && matches_glob(rest, name),
            None => *letter == b'[' && matches_glob(rest, name),
        },
        ([own, rest @ ..], [letter, name @ ..]) => own == letter && matches_glob(rest, name),
    }
}

/// Matches `letter` against the character class at the start of `pattern`, and returns the result
/// with the rest of the pattern. Returns `None` if the class is not closed.
fn match_class(pattern: &[u8], letter: u8) -> Option<(bool, &[u8])> {
    let (negated, body) = match pattern {
        [b'!' | b'^', rest @ ..] => (true, rest),
        rest => (false, rest),
    };
    // A `]` directly after the opening bracket is literal.
    let end = 1 + body.iter().skip(1).position(|byte| *byte == b']')?;
    let (mut members, rest) = (body.get(..end)?, body.get(end + 1..)?);
    let mut inside = false;
    while let [first, others @ ..] = members {
        members = match others {
            [b'-', last, others @ ..] => {
                inside |= (*first..=*last).contains(&letter);
                others
            }
            others => {
                inside |= *first == letter;
                others
            }
        };
    }
    Some((inside != negated, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_matching_rule_wins() {
        let presets = Presets::parse([
            (
                "50-a.preset",
                "enable ssh.service\nenable getty@.service tty1 tty2\n",
            ),
            (
                "90-z.preset",
                "# rest\nenable\nignore dev-*.swap\ndisable *\n",
            ),
            ("50-a.preset", "disable ssh.service\n"),
        ]);
        assert_eq!(presets.of("ssh.service"), Preset::Enable(Vec::new()));
        assert_eq!(
            presets.of("getty@.service"),
            Preset::Enable(vec!["tty1".to_owned(), "tty2".to_owned()])
        );
        assert_eq!(presets.of("dev-sda.swap"), Preset::Ignore);
        assert_eq!(presets.of("other.service"), Preset::Disable);
        assert_eq!(
            Presets::default().of("other.service"),
            Preset::Enable(Vec::new())
        );
    }

    #[test]
    fn patterns_match_like_shell_globs() {
        for (pattern, name, expected) in [
            ("*", "", true),
            ("a*c?", "abbcd", true),
            ("a[0-9]", "a7", true),
            ("a[!0-9]", "a7", false),
            ("a[]x]", "a]", true),
            ("a[", "a[", true),
            ("a\\*", "a\\b", true),
            ("a", "ab", false),
        ] {
            assert_eq!(
                matches_glob(pattern.as_bytes(), name.as_bytes()),
                expected,
                "{pattern} {name}"
            );
        }
    }
}
