//! From expanded parts to fields (POSIX 2.6.5).

use crate::pattern;

/// A field: its text, and the pattern of file names it is when not everything was quoted.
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
    /// Whether the current field is there even when it is empty.
    exists: bool,
    /// White space of IFS has just ended a field: a separator that follows belongs to it.
    after_blank: bool,
}

impl FieldCollector {
    /// Text that no longer means anything but itself. Even the empty text makes a field.
    pub(super) fn quoted(&mut self, text: &str) {
        self.exists = true;
        self.after_blank = false;
        self.current.text.push_str(text);
        pattern::escape(text, &mut self.current.pattern);
    }

    /// Text whose `*`, `?` and `[` are active, but which is not split.
    pub(super) fn unquoted(&mut self, text: &str) {
        if text.is_empty() {
            return;
        }
        self.exists = true;
        self.after_blank = false;
        self.current.text.push_str(text);
        self.current.pattern.push_str(text);
        self.current.is_glob |= pattern::is_glob(text);
    }

    /// The result of an expansion, split at the characters of `separators`.
    pub(super) fn split(&mut self, text: &str, separators: &str) {
        let mut start = 0;
        for (at, char) in text.char_indices() {
            if !separators.contains(char) {
                continue;
            }
            self.unquoted(&text[start..at]);
            start = at + char.len_utf8();
            if matches!(char, ' ' | '\t' | '\n') {
                if self.exists {
                    self.end();
                    self.after_blank = true;
                }
            } else if self.after_blank && !self.exists {
                self.after_blank = false;
            } else {
                self.end();
            }
        }
        self.unquoted(&text[start..]);
    }

    /// The current field ends, even when it is empty.
    pub(super) fn end(&mut self) {
        self.done.push(std::mem::take(&mut self.current));
        self.exists = false;
        self.after_blank = false;
    }

    /// The current field ends if it is there.
    pub(super) fn end_if_there(&mut self) {
        if self.exists {
            self.end();
        }
    }

    pub(super) fn finish(mut self) -> Vec<ExpandedField> {
        self.end_if_there();
        self.done
    }

    /// Everything as one field, where nothing is split.
    pub(super) fn joined(self) -> ExpandedField {
        self.current
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &str, separators: &str) -> Vec<String> {
        let mut fields = FieldCollector::default();
        fields.split(text, separators);
        fields
            .finish()
            .into_iter()
            .map(|field| field.text)
            .collect()
    }

    #[test]
    fn fields_end_at_separators() {
        assert_eq!(split("  a  b ", " \t\n"), ["a", "b"]);
        assert_eq!(split("a::b:", ":"), ["a", "", "b"]);
        assert_eq!(split(" :a : b", " :"), ["", "a", "b"]);
        assert!(split("   ", " ").is_empty());
        assert_eq!(split("a b", ""), ["a b"]);
    }
}
