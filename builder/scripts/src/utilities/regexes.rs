//! POSIX regular expressions (regex(7)) with GNU extensions, for grep, sed, awk and expr.
//!
//! Alternation picks the first match, whereas POSIX picks the longest. No maintainer script depends
//! on the difference.

use fancy_regex::Regex;
use std::cell::RefCell;
use std::collections::HashMap;

/// Basic or extended syntax.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum RegexSyntax {
    Basic,
    Extended,
}

thread_local! {
    /// Per-thread cache of compiled regexes, since loops reuse the same patterns.
    static COMPILED: RefCell<HashMap<(String, RegexSyntax, bool), Regex>> = RefCell::default();
}

/// The cache is cleared when it reaches this size.
const CACHE_CAPACITY: usize = 512;

/// Compiles a regex. Returns an error message if it is invalid.
pub(crate) fn compile_regex(
    text: &str,
    syntax: RegexSyntax,
    ignore_case: bool,
) -> Result<Regex, String> {
    let key = (text.to_owned(), syntax, ignore_case);
    COMPILED.with_borrow_mut(|compiled| {
        if let Some(regex) = compiled.get(&key) {
            return Ok(regex.clone());
        }
        let flags = if ignore_case { "(?si)" } else { "(?s)" };
        let translated = format!("{flags}{}", translate_regex(text, syntax)?);
        let regex =
            Regex::new(&translated).map_err(|_| format!("Invalid regular expression: {text}"))?;
        if compiled.len() >= CACHE_CAPACITY {
            compiled.clear();
        }
        compiled.insert(key, regex.clone());
        Ok(regex)
    })
}

/// Translates a regex to the syntax of the regex crate.
fn translate_regex(text: &str, syntax: RegexSyntax) -> Result<String, String> {
    let chars: Vec<char> = text.chars().collect();
    let extended = syntax == RegexSyntax::Extended;
    let mut result = String::with_capacity(text.len() + 16);
    let mut at = 0;
    let mut open = 0_u32;
    // At the start of an expression, `*` is literal and `^` is an anchor.
    let mut begins = true;
    while let Some(char) = chars.get(at).copied() {
        at += 1;
        let escaped = char == '\\';
        let token = if escaped {
            let Some(next) = chars.get(at).copied() else {
                return Err("Trailing backslash".to_owned());
            };
            at += 1;
            next
        } else {
            char
        };
        let operator = escaped != extended;
        let was_begin = std::mem::replace(&mut begins, false);
        match token {
            '(' if operator => {
                open += 1;
                begins = true;
                result.push('(');
            }
            ')' if operator && open > 0 => {
                open -= 1;
                result.push(')');
            }
            ')' if operator && !extended => return Err("Unmatched ) or \\)".to_owned()),
            '|' if operator => {
                begins = true;
                result.push('|');
            }
            '+' | '?' if operator && !was_begin => result.push(token),
            '{' if operator && !was_begin => match parse_interval(&chars[at..], extended) {
                Some((text, length)) => {
                    result.push_str(&text);
                    at += length;
                }
                None if extended => result.push_str("\\{"),
                None => return Err("Invalid content of \\{\\}".to_owned()),
            },
            '*' if !escaped && !was_begin => result.push('*'),
            '.' if !escaped => result.push('.'),
            '[' if !escaped => {
                let (set, length) =
                    translate_bracket(&chars[at..]).ok_or("Unmatched [, [^, [:, [., or [=")?;
                result.push_str(&set);
                at += length;
            }
            '^' if !escaped && (extended || was_begin) => {
                result.push('^');
                begins = true;
            }
            '$' if !escaped && (extended || is_at_end(&chars[at..])) => result.push('$'),
            '<' if escaped => result.push_str("\\b(?=\\w)"),
            '>' if escaped => result.push_str("\\b(?<=\\w)"),
            '`' if escaped => result.push_str("\\A"),
            '\'' if escaped => result.push_str("\\z"),
            'b' | 'B' | 'w' | 'W' | 's' | 'S' if escaped => {
                result.push('\\');
                result.push(token);
            }
            'n' if escaped => result.push_str("\\n"),
            't' if escaped => result.push_str("\\t"),
            '1'..='9' if escaped => {
                result.push_str("(?:\\");
                result.push(token);
                result.push(')');
            }
            token => push_literal(token, &mut result),
        }
    }
    match open {
        0 => Ok(result),
        _ => Err("Unmatched ( or \\(".to_owned()),
    }
}

fn push_literal(char: char, to: &mut String) {
    if char.is_ascii_punctuation() && char != '_' {
        to.push('\\');
    }
    to.push(char);
}

/// Whether a basic regex ends here, which makes `$` an anchor.
fn is_at_end(rest: &[char]) -> bool {
    matches!(rest, [] | ['\\', ')' | '|', ..])
}

/// Parses the `m,n}` of an interval. Also returns the number of characters consumed.
fn parse_interval(rest: &[char], extended: bool) -> Option<(String, usize)> {
    let close: &[char] = if extended { &['}'] } else { &['\\', '}'] };
    let length = rest
        .windows(close.len())
        .position(|window| window == close)?;
    let inner: String = rest[..length].iter().collect();
    let (from, to) = match inner.split_once(',') {
        Some((from, to)) => (from, Some(to)),
        None => (inner.as_str(), None),
    };
    let number = |text: &str| text.parse::<u16>().ok().filter(|number| *number <= 1000);
    let from = if from.is_empty() && to.is_some() {
        0
    } else {
        number(from)?
    };
    let text = match to {
        None => format!("{{{from}}}"),
        Some("") => format!("{{{from},}}"),
        Some(to) => format!("{{{from},{}}}", number(to)?),
    };
    Some((text, length + close.len()))
}

/// Translates a bracket expression, starting after the `[`, and also returns the number of
/// characters consumed. A backslash is literal, except that `\n`, `\t`, `\]` and `\\` behave as in
/// GNU sed scripts.
fn translate_bracket(rest: &[char]) -> Option<(String, usize)> {
    let mut result = String::from("[");
    let mut at = 0;
    if rest.first() == Some(&'^') {
        result.push('^');
        at = 1;
    }
    let start = at;
    loop {
        let char = *rest.get(at)?;
        match char {
            ']' if at > start => {
                result.push(']');
                return Some((result, at + 1));
            }
            '[' if matches!(rest.get(at + 1), Some(':' | '.' | '=')) => {
                let kind = rest[at + 1];
                let length = rest[at + 2..]
                    .windows(2)
                    .position(|pair| pair == [kind, ']'])?;
                let name: String = rest[at + 2..at + 2 + length].iter().collect();
                match kind {
                    ':' => result.push_str(&format!("[:{name}:]")),
                    _ => name
                        .chars()
                        .for_each(|char| push_literal(char, &mut result)),
                }
                at += length + 4;
            }
            '\\' if matches!(rest.get(at + 1), Some('n' | 't')) => {
                result.push('\\');
                result.push(rest[at + 1]);
                at += 2;
            }
            '-' if at > start
                && rest.get(at + 1).is_some_and(|next| *next != ']')
                && !matches!(rest.get(at.wrapping_sub(1)), Some('[')) =>
            {
                result.push('-');
                at += 1;
            }
            char => {
                push_literal(char, &mut result);
                at += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str, syntax: RegexSyntax, subject: &str) -> Option<String> {
        let regex = compile_regex(text, syntax, false).unwrap();
        regex
            .find(subject)
            .unwrap()
            .map(|found| found.as_str().to_owned())
    }

    #[test]
    fn basic_and_extended_syntax_follow_posix() {
        use RegexSyntax::{Basic, Extended};
        for (expression, syntax, subject, expected) in [
            ("a\\(b*\\)c\\1", Basic, "xabbcbb", Some("abbcbb")),
            ("a+", Basic, "aa+", Some("a+")),
            ("a\\+", Basic, "aab", Some("aa")),
            ("a+", Extended, "aab", Some("aa")),
            ("*a", Basic, "*a", Some("*a")),
            ("^*a", Basic, "*a", Some("*a")),
            ("a^b$c", Basic, "a^b$c", Some("a^b$c")),
            ("a{2}", Basic, "a{2}", Some("a{2}")),
            ("a\\{2\\}", Basic, "aaa", Some("aa")),
            ("a{2,}", Extended, "aaa", Some("aaa")),
            ("[]a-c]*", Basic, "]abc", Some("]abc")),
            ("[^[:space:]]*", Basic, "ab c", Some("ab")),
            ("[\\.]", Basic, "\\", Some("\\")),
            ("\\<b", Basic, "ab b", Some("b")),
            ("(a|b)c$", Extended, "acbc", Some("bc")),
            ("a.b", Basic, "a\nb", Some("a\nb")),
            ("[a&&b~]*", Basic, "&~ab", Some("&~ab")),
            ("a/b#c d", Basic, "a/b#c d", Some("a/b#c d")),
        ] {
            let result = found(expression, syntax, subject);
            assert_eq!(result.as_deref(), expected, "{expression}");
        }
    }

    #[test]
    fn rejects_invalid_regexes() {
        for text in ["a\\(", "[a", "a\\", "a\\{x\\}"] {
            compile_regex(text, RegexSyntax::Basic, false).unwrap_err();
        }
    }
}
