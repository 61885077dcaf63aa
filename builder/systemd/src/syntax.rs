//! The syntax of unit files (systemd.syntax(7)).

/// What a line is, after lines that a backslash continues were joined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    /// `[Section]`.
    Section(String),
    /// `Key=value`.
    Setting {
        /// Without the blanks around it.
        key: String,
        /// Without the blanks around it.
        value: String,
    },
    /// Neither of the two: systemd ignores it.
    Neither(String),
}

/// A line of meaning; comments and empty lines have none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UnitLine {
    /// Where it begins, counted from 1.
    pub(crate) number: usize,
    pub(crate) meaning: Meaning,
}

/// The lines of a text. A backslash at the end of a line joins it to the next with a blank in
/// its place, and comments between the two are left out.
pub(crate) fn lines(text: &str) -> Vec<UnitLine> {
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
        if continues(&whole) {
            whole.pop();
            whole.push(' ');
            pending = Some((number, whole));
        } else {
            found.extend(meaning(&whole).map(|meaning| UnitLine { number, meaning }));
        }
    }
    if let Some((number, whole)) = pending {
        found.extend(meaning(&whole).map(|meaning| UnitLine { number, meaning }));
    }
    found
}

/// Whether the text ends with a backslash that no other one escapes.
fn continues(text: &str) -> bool {
    let backslashes = text.bytes().rev().take_while(|byte| *byte == b'\\').count();
    backslashes % 2 == 1
}

fn meaning(line: &str) -> Option<Meaning> {
    let line = line.trim();
    if line.is_empty() {
        return None;
    }
    let section = line
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    if let Some(section) = section {
        return Some(Meaning::Section(section.to_owned()));
    }
    Some(match line.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Meaning::Setting {
            key: key.trim().to_owned(),
            value: value.trim().to_owned(),
        },
        _ => Meaning::Neither(line.to_owned()),
    })
}

/// One setting of a unit file.
#[derive(Clone, Debug, PartialEq, Eq)]
struct UnitSetting {
    section: String,
    key: String,
    value: String,
}

/// The settings of a unit file, and of the drop-ins that are laid over it, in order. What
/// systemd ignores is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnitFile {
    settings: Vec<UnitSetting>,
}

impl UnitFile {
    #[must_use]
    pub fn parse(text: &str) -> Self {
        let mut file = Self::default();
        file.add(text);
        file
    }

    /// Lays the text of a drop-in over it.
    pub fn add(&mut self, text: &str) {
        let mut inside: Option<String> = None;
        for line in lines(text) {
            match (line.meaning, &inside) {
                (Meaning::Section(name), _) => inside = Some(name),
                (Meaning::Setting { key, value }, Some(section)) => {
                    self.settings.push(UnitSetting {
                        section: section.clone(),
                        key,
                        value,
                    })
                }
                (Meaning::Setting { .. }, None) | (Meaning::Neither(_), _) => {}
            }
        }
    }

    /// Whether a section sets anything.
    #[must_use]
    pub fn has(&self, section: &str) -> bool {
        self.settings.iter().any(|one| one.section == section)
    }

    /// The values of a key that is a list: those after the last empty one, which resets it.
    #[must_use]
    pub fn values(&self, section: &str, key: &str) -> Vec<&str> {
        let all: Vec<&str> = self.assigned(section, key).collect();
        let reset = all.iter().rposition(|value| value.is_empty());
        let from = reset.map_or(0, |at| at + 1);
        all.into_iter().skip(from).collect()
    }

    /// The words in the values of a key that is a list.
    #[must_use]
    pub fn words(&self, section: &str, key: &str) -> Vec<String> {
        let values = self.values(section, key);
        values.into_iter().flat_map(split_words).collect()
    }

    /// Every value of a key, resets ignored.
    pub(crate) fn assigned(&self, section: &str, key: &str) -> impl Iterator<Item = &str> {
        self.settings
            .iter()
            .filter(move |one| one.section == section && one.key == key)
            .map(|one| one.value.as_str())
    }

    /// The value of a key that has one: the last; `None` when that is empty.
    #[must_use]
    pub fn value(&self, section: &str, key: &str) -> Option<&str> {
        let last = self.assigned(section, key).last();
        last.filter(|value| !value.is_empty())
    }

    /// Whether a key is true; the last value counts (systemd.syntax(7)).
    #[must_use]
    pub fn is_true(&self, section: &str, key: &str) -> bool {
        self.value(section, key).is_some_and(|value| {
            let value = value.to_ascii_lowercase();
            matches!(value.as_str(), "1" | "yes" | "y" | "true" | "t" | "on")
        })
    }
}

/// Words between blanks; quotes hold a word together.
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
    fn lines_are_joined_and_comments_between_them_left_out() {
        let file = UnitFile::parse(
            "[Service]\nExecStart=/bin/a \\\n  # no part of it\n; nor this\n  b \\\n\n\
             Environment=x\\\\\nUser=u\n",
        );
        assert_eq!(file.values("Service", "ExecStart"), ["/bin/a  b"]);
        // Two backslashes are one, and no continuation.
        assert_eq!(file.values("Service", "Environment"), ["x\\\\"]);
        assert_eq!(file.value("Service", "User"), Some("u"));
    }

    #[test]
    fn an_empty_assignment_resets_a_list() {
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
    fn what_is_in_no_section_is_ignored() {
        let file = UnitFile::parse("WantedBy=a.target\n=x\n[Install\n[Install]\nno assignment\n");
        assert!(!file.has("Install"));
    }

    proptest! {
        #[test]
        fn no_text_panics(text in "[\\[\\]a-c=\\\\#;\" \n]{0,60}") {
            let file = UnitFile::parse(&text);
            let _ = file.words("a", "b");
        }
    }
}
