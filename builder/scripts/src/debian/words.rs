//! Splits systemd configuration lines into whitespace-separated, optionally quoted words
//! (sysusers.d(5), tmpfiles.d(5)).

/// Splits a line into words. A comment line yields none.
pub(super) fn split_fields(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let line = line.trim();
    if line.starts_with('#') {
        return words;
    }
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match (quote, letter) {
            (Some(open), _) if letter == open => quote = None,
            (None, '"' | '\'') => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            (None, ' ' | '\t') => words.extend(word.take()),
            (_, '\\') => {
                let next = match letters.next() {
                    Some('n') => '\n',
                    Some('t') => '\t',
                    Some(other) => other,
                    None => '\\',
                };
                word.get_or_insert_default().push(next);
            }
            _ => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    words
}

/// Returns the field at index `at`, or `None` if it is missing, empty or `-`.
pub(super) fn get_field(words: &[String], at: usize) -> Option<&str> {
    let text = words.get(at)?.as_str();
    (text != "-" && !text.is_empty()).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn split_handles_quotes_and_comments() {
        assert_eq!(
            split_fields("u! net - \"Network  Management\" 'a'b \"\""),
            ["u!", "net", "-", "Network  Management", "ab", ""]
        );
        assert!(split_fields("  # nothing").is_empty());
    }
}
