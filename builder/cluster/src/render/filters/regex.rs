//! `regex_replace`, with the syntax and the results of Python's `re.sub`.

use crate::render::limits;
use crate::render::values::invalid_operation;
use fancy_regex::{Expander, Regex};
use minijinja::value::{Rest, from_args};
use minijinja::{Error, Value};

pub(super) fn replace(
    text: &str,
    pattern: &str,
    replacement: Option<&str>,
    options: Rest<Value>,
) -> Result<String, Error> {
    let (ignorecase, multiline, count, mandatory): (
        Option<bool>,
        Option<bool>,
        Option<usize>,
        Option<usize>,
    ) = from_args(&options)?;
    let failed =
        |error: fancy_regex::Error| invalid_operation(format!("regular expression: {error}"));
    let flags = [(ignorecase, "(?i)"), (multiline, "(?m)")]
        .map(|(is_set, flag)| if is_set == Some(true) { flag } else { "" });
    let regex =
        Regex::new(&(flags.concat() + &translate_pattern(pattern, text))).map_err(failed)?;
    let replacement = unescape_replacement(replacement.unwrap_or_default())?;
    let expander = Expander::python();
    check_groups(&replacement, &regex)?;

    // Unlike `replace_all`, Python also replaces an empty match directly after another match.
    let (mut result, mut copied, mut from, mut replaced) = (String::new(), 0, 0, 0);
    while from <= text.len()
        && let Some(groups) = regex.captures_from_pos(text, from).map_err(failed)?
        && let Some(found) = groups.get(0).map(|found| found.range())
    {
        let growth = found
            .len()
            .saturating_mul(replacement.matches('\\').count());
        if growth.max(result.len()) > limits::OUTPUT {
            return Err(limits::limit_error());
        }
        result.push_str(text.get(copied..found.start).unwrap_or_default());
        result.push_str(&expander.expansion(&replacement, &groups));
        (copied, from, replaced) = (found.end, found.end, replaced + 1);
        if found.is_empty() {
            from += text[from..].chars().next().map_or(1, char::len_utf8);
        }
        if count == Some(replaced) {
            break;
        }
    }
    match mandatory {
        Some(expected @ 1..) if expected != replaced => Err(invalid_operation(format!(
            "expected {expected} matches, found {replaced}"
        ))),
        _ => Ok(result + &text[copied..]),
    }
}

/// Rewrites the parts of a pattern that have a different meaning in Rust.
fn translate_pattern(pattern: &str, text: &str) -> String {
    let (mut result, mut chars, mut in_class) = (String::new(), pattern.chars().peekable(), false);
    while let Some(c) = chars.next() {
        match c {
            '\\' => match chars.next() {
                Some('Z') => result.push_str(r"\z"),
                Some(c @ ('<' | '>')) => result.push(c),
                next => result.extend([c].into_iter().chain(next)),
            },
            '[' | '&' | '~' if in_class => result.extend(['\\', c]),
            '[' => {
                in_class = true;
                result.push(c);
                result.extend(chars.next_if_eq(&'^'));
                result.extend(chars.next_if_eq(&']').map(|_| r"\]"));
            }
            '$' if !in_class && text.ends_with('\n') => result.push_str(r"(?:$|(?=\n\z))"),
            _ => {
                in_class &= c != ']';
                result.push(c);
            }
        }
    }
    result
}

/// Resolves the escapes in a replacement that [`Expander`] does not support.
fn unescape_replacement(replacement: &str) -> Result<String, Error> {
    let (mut result, mut chars) = (String::new(), replacement.chars());
    while let Some(c) = chars.next() {
        match c {
            '\0'..='\x07' => {
                return Err(invalid_operation(
                    r"'\1' is a control character; write '\\1' for a group",
                ));
            }
            '\\' => match chars.next() {
                Some('n') => result.push('\n'),
                Some('r') => result.push('\r'),
                Some('t') => result.push('\t'),
                Some(next @ ('\\' | 'g' | '1'..='9')) => result.extend([c, next]),
                Some(next) if !next.is_ascii_alphanumeric() => result.extend([c, c, next]),
                _ => {
                    return Err(invalid_operation(
                        r"unknown escape in the replacement; groups are '\\1', '\\g<0>' or '\\g<name>'",
                    ));
                }
            },
            _ => result.push(c),
        }
    }
    Ok(result)
}

/// Refuses unknown groups. [`Expander::check`] would also refuse the number of a named group.
fn check_groups(replacement: &str, regex: &Regex) -> Result<(), Error> {
    for reference in replacement
        .split(r"\\")
        .flat_map(|part| part.split('\\').skip(1))
    {
        let group = match reference.strip_prefix("g<") {
            Some(rest) => rest.split_once('>').map(|(name, _)| name),
            None => reference.split(|c: char| !c.is_ascii_digit()).next(),
        };
        let group = group.unwrap_or_default();
        let mut groups = regex.capture_names().enumerate();
        if !groups.any(|(number, name)| name == Some(group) || group.parse() == Ok(number)) {
            return Err(invalid_operation(format!(
                "the pattern has no group `{group}`"
            )));
        }
    }
    Ok(())
}
