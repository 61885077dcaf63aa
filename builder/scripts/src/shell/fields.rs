//! Field splitting (POSIX 2.6.5).

use crate::pattern;

/// A field's text, and its glob pattern in case it has unquoted metacharacters.
#[derive(Clone, Debug, Default)]
pub(super) struct ExpandedField {
    pub(super) text: String,
    pub(super) pattern: String,
    pub(super) is_glob: bool,
}

/// Collects the fields of one word.
#[derive(Debug, Default)]
pub(super) struct FieldCollector {
    done: Vec<ExpandedField>,
    current: ExpandedField,
    /// Whether the current field should be emitted even if it is empty.
    exists: bool,
    /// Whether IFS whitespace just ended a field. If so, a following separator is part of the same
    /// delimiter.
    after_blank: bool,
}

impl FieldCollector {
    /// Appends literal text. Even an empty string creates a field.
    pub(super) fn push_quoted(&mut self, text: &str) {
        self.exists = true;
        self.after_blank = false;
        self.current.text.push_str(text);
        pattern::push_escaped(text, &mut self.current.pattern);
    }

    /// Appends text without splitting it, leaving `*`, `?` and `[` active.
    pub(super) fn push_unquoted(&mut self, text: &str) {
        if text.is_empty() {
            return;
        }
        self.exists = true;
        self.after_blank = false;
        self.current.text.push_str(text);
        self.current.pattern.push_str(text);
        self.current.is_glob |= pattern::is_glob(text);
    }

    /// Appends the result of an expansion, splitting it on `separators`.
    pub(super) fn push_and_split(&mut self, text: &str, separators: &str) {
        let mut start = 0;
        for (at, char) in text.char_indices() {
            if !separators.contains(char) {
                continue;
            }
            self.push_unquoted(&text[start..at]);
            start = at + char.len_utf8();
            if matches!(char, ' ' | '\t' | '\n') {
                if self.exists {
                    self.end_field();
                    self.after_blank = true;
                }
            } else if self.after_blank && !self.exists {
                self.after_blank = false;
            } else {
                self.end_field();
            }
        }
        self.push_unquoted(&text[start..]);
    }

    /// Ends the current field, even if it is empty.
    pub(super) fn end_field(&mut self) {
        self.done.push(std::mem::take(&mut self.current));
        self.exists = false;
        self.after_blank = false;
    }

    /// Ends the current field, if one has been started.
    pub(super) fn end_if_started(&mut self) {
        if self.exists {
            self.end_field();
        }
    }

    pub(super) fn finish(mut self) -> Vec<ExpandedField> {
        self.end_if_started();
        self.done
    }

    /// Returns the single field produced when splitting is disabled.
    pub(super) fn into_single_field(self) -> ExpandedField {
        self.current
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &str, separators: &str) -> Vec<String> {
        let mut fields = FieldCollector::default();
        fields.push_and_split(text, separators);
        fields
            .finish()
            .into_iter()
            .map(|field| field.text)
            .collect()
    }

    #[test]
    fn splits_fields_on_separators() {
        assert_eq!(split("  a  b ", " \t\n"), ["a", "b"]);
        assert_eq!(split("a::b:", ":"), ["a", "", "b"]);
        assert_eq!(split(" :a : b", " :"), ["", "a", "b"]);
        assert!(split("   ", " ").is_empty());
        assert_eq!(split("a b", ""), ["a b"]);
    }
}
