//! Tilde-prefixes (POSIX 2.6.1).

use super::ast::WordPart;

/// Splits tilde-prefixes out of literals. They can occur at the start of a word and, in an
/// assignment, after each colon.
pub(super) fn with_tilde(parts: Vec<WordPart>, assignment: bool) -> Vec<WordPart> {
    if !parts
        .iter()
        .any(|part| matches!(part, WordPart::Literal(text) if text.contains('~')))
    {
        return parts;
    }
    let count = parts.len();
    let mut result = Vec::with_capacity(count + 1);
    for (position, part) in parts.into_iter().enumerate() {
        let WordPart::Literal(text) = part else {
            result.push(part);
            continue;
        };
        let last = position + 1 == count;
        let mut plain = String::new();
        let mut rest = text.as_str();
        let mut may_begin = position == 0;
        while let Some(char) = rest.chars().next() {
            if may_begin && char == '~' {
                let end = rest.find(|char| char == '/' || (assignment && char == ':'));
                if end.is_some() || last {
                    let end = end.unwrap_or(rest.len());
                    if !plain.is_empty() {
                        result.push(WordPart::Literal(std::mem::take(&mut plain)));
                    }
                    result.push(WordPart::Tilde(rest[1..end].to_owned()));
                    rest = &rest[end..];
                    may_begin = false;
                    continue;
                }
            }
            may_begin = assignment && char == ':';
            plain.push(char);
            rest = &rest[char.len_utf8()..];
        }
        if !plain.is_empty() {
            result.push(WordPart::Literal(plain));
        }
    }
    result
}
