//! The syntax of unit files (systemd.syntax(7)).

use std::collections::BTreeSet;

/// The content of a logical line, after joining continuation lines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LineContent {
    /// `[Section]`.
    Section(String),
    /// `Key=value`.
    Setting {
        /// Trimmed.
        key: String,
        /// Trimmed.
        value: String,
    },
    /// Any other line, which systemd ignores.
    Neither(String),
}

/// A logical line that is not blank or a comment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UnitLine {
    /// One-based number of its first line.
    pub(crate) number: usize,
    pub(crate) meaning: LineContent,
}

/// Splits text into logical lines. A trailing backslash is replaced by a space and joins the line
/// to the next, skipping any comments in between.
pub(crate) fn split_logical_lines(text: &str) -> Vec<UnitLine> {
    let mut found = Vec::new();
    let mut pending: Option<(usize, String)> = None;
    for (line, number) in text.lines().zip(1..) {
        let line = line.trim_start();
        if line.starts_with(['#', ';']) {
            continue;
        }
        let (number, mut whole) = match pending.take() {
            Some((first, start)) => (first, start + line),
            None => (number, line.to_owned()),
        };
        if has_continuation(&whole) {
            whole.pop();
            whole.push(' ');
            pending = Some((number, whole));
        } else {
            found.extend(parse_line(&whole).map(|meaning| UnitLine { number, meaning }));
        }
    }
    if let Some((number, whole)) = pending {
        found.extend(parse_line(&whole).map(|meaning| UnitLine { number, meaning }));
    }
    found
}

/// Whether the text ends with an unescaped backslash.
fn has_continuation(text: &str) -> bool {
    let backslashes = text.bytes().rev().take_while(|byte| *byte == b'\\').count();
    backslashes % 2 == 1
}

fn parse_line(line: &str) -> Option<LineContent> {
    let line = line.trim();
    if line.is_empty() {
        return None;
    }
    let section = line.strip_circumfix('[', ']');
    if let Some(section) = section {
        return Some(LineContent::Section(section.to_owned()));
    }
    Some(match line.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => LineContent::Setting {
            key: key.trim().to_owned(),
            value: value.trim().to_owned(),
        },
        _ => LineContent::Neither(line.to_owned()),
    })
}

/// One setting of a unit file.
#[derive(Clone, Debug, PartialEq, Eq)]
struct UnitSetting {
    section: String,
    key: String,
    value: String,
}

/// The settings of a unit file and its drop-ins, in order. Lines that systemd ignores are omitted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnitFile {
    settings: Vec<UnitSetting>,
}

impl UnitFile {
    pub fn parse(text: &str) -> Self {
        let mut file = Self::default();
        file.add(text);
        file
    }

    /// Applies a drop-in.
    pub fn add(&mut self, text: &str) {
        let mut inside: Option<String> = None;
        for line in split_logical_lines(text) {
            match (line.meaning, &inside) {
                (LineContent::Section(name), _) => inside = Some(name),
                (LineContent::Setting { key, value }, Some(section)) => {
                    self.settings.push(UnitSetting {
                        section: section.clone(),
                        key,
                        value,
                    })
                }
                (LineContent::Setting { .. }, None) | (LineContent::Neither(_), _) => {}
            }
        }
    }

    /// Applies the settings of another file.
    pub(crate) fn extend(&mut self, other: &Self) {
        self.settings.extend_from_slice(&other.settings);
    }

    /// Returns the keys that have a value in a section.
    pub fn keys(&self, section: &str) -> BTreeSet<&str> {
        let keys = self.settings.iter().map(|one| one.key.as_str());
        keys.filter(|key| self.value(section, key).is_some())
            .collect()
    }

    /// Whether a section has any settings.
    pub fn has(&self, section: &str) -> bool {
        self.settings.iter().any(|one| one.section == section)
    }

    /// Returns the values of a list setting. An empty assignment resets the list.
    pub fn values(&self, section: &str, key: &str) -> Vec<&str> {
        let all: Vec<&str> = self.all_assignments(section, key).collect();
        let reset = all.iter().rposition(|value| value.is_empty());
        let from = reset.map_or(0, |at| at + 1);
        all.into_iter().skip(from).collect()
    }

    /// Returns the values of a list setting, split into words.
    pub fn words(&self, section: &str, key: &str) -> Vec<String> {
        self.values(section, key)
            .into_iter()
            .flat_map(split_words)
            .collect()
    }

    /// Iterates over every value assigned to a key, without applying resets.
    pub(crate) fn all_assignments(&self, section: &str, key: &str) -> impl Iterator<Item = &str> {
        self.settings
            .iter()
            .filter(move |one| one.section == section && one.key == key)
            .map(|one| one.value.as_str())
    }

    /// Returns the last value of a single-valued setting, or `None` if it is unset or empty.
    pub fn value(&self, section: &str, key: &str) -> Option<&str> {
        let last = self.all_assignments(section, key).last();
        last.filter(|value| !value.is_empty())
    }

    /// Whether the last value of a boolean setting is true (systemd.syntax(7)).
    pub fn is_true(&self, section: &str, key: &str) -> bool {
        self.value(section, key).is_some_and(|value| {
            let value = value.to_ascii_lowercase();
            matches!(value.as_str(), "1" | "yes" | "y" | "true" | "t" | "on")
        })
    }
}

/// Splits text at whitespace, keeping quoted words together.
pub(crate) fn split_words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote: Option<char> = None;
    for letter in text.chars() {
        match quote {
            Some(end) if letter == end => quote = None,
            Some(_) => word.get_or_insert_default().push(letter),
            None if letter == '"' || letter == '\'' => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            None if letter.is_ascii_whitespace() => words.extend(word.take()),
            None => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    words
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn joins_continuation_lines_and_skips_comments_between_them() {
        let file = UnitFile::parse(
            "[Service]\nExecStart=/bin/a \\\n  # no part of it\n; nor this\n  b \\\n\n\
             Environment=x\\\\\nUser=u\n",
        );
        assert_eq!(file.values("Service", "ExecStart"), ["/bin/a  b"]);
        // An escaped backslash does not continue the line.
        assert_eq!(file.values("Service", "Environment"), ["x\\\\"]);
        assert_eq!(file.value("Service", "User"), Some("u"));
    }

    #[test]
    fn empty_assignment_resets_a_list() {
        let file = UnitFile::parse(
            "[Install]\nWantedBy=a.target b.target\nWantedBy=\nWantedBy=c.target\n\
             WantedBy=\"d.target\" 'e.target'\n[Unit]\nWantedBy=x.target\n[Install]\nWantedBy=f.target\n",
        );
        assert_eq!(
            file.words("Install", "WantedBy"),
            ["c.target", "d.target", "e.target", "f.target"]
        );
        assert_eq!(UnitFile::parse("[A]\nk=1\nk=\n").value("A", "k"), None);
    }

    #[test]
    fn ignores_lines_outside_a_section() {
        let file = UnitFile::parse("WantedBy=a.target\n=x\n[Install\n[Install]\nno assignment\n");
        assert!(!file.has("Install"));
    }

    proptest! {
        #[test]
        fn parsing_never_panics(text in "[\\[\\]a-c=\\\\#;\" \n]{0,60}") {
            let file = UnitFile::parse(&text);
            let _ = file.words("a", "b");
        }
    }
}
