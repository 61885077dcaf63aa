//! Preset files, in which a distribution or an administrator lists the units to enable
//! (systemd.preset(5)).

use crate::syntax::split_words;
use globset::GlobBuilder;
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
            .find(|(pattern, _)| matches_glob(pattern, unit));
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
fn matches_glob(pattern: &str, name: &str) -> bool {
    let mut glob = GlobBuilder::new(pattern);
    let glob = glob
        .backslash_escape(false)
        .allow_unclosed_class(true)
        .build();
    glob.is_ok_and(|glob| glob.compile_matcher().is_match(name))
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
            assert_eq!(matches_glob(pattern, name), expected, "{pattern} {name}");
        }
    }
}
