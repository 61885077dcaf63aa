//! tr(1).

use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, InterpretError, Invocation, decode};

/// Translates, deletes or squeezes characters.
pub(super) fn tr(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "cCdst",
        long: &[
            ("complement", 'c', Takes::Nothing),
            ("delete", 'd', Takes::Nothing),
            ("squeeze-repeats", 's', Takes::Nothing),
            ("truncate-set1", 't', Takes::Nothing),
        ],
        anywhere: false,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut sets = options.operands.iter().map(|text| expand_set(text));
    let (first, second) = (sets.next().flatten(), sets.next().flatten());
    let Some(first) = first else {
        call.complain("missing or unknown operand")?;
        return Ok(CommandStatus::FAILURE);
    };
    let complement = options.has("cC");
    let inside = |char: char| first.contains(&char) != complement;
    let delete = options.has("d");
    let mut second = second;
    if let Some(set) = &mut second
        && let Some(last) = set.last().copied()
        && !options.has("t")
    {
        while set.len() < first.len() {
            set.push(last);
        }
    }
    let squeezed = |char: char| match &second {
        Some(second) => second.contains(&char),
        None => inside(char),
    };
    let input = call.input()?;
    let mut output = String::with_capacity(input.len());
    let mut before = None;
    for char in decode(&input).chars() {
        let mut result = char;
        if inside(char) {
            if delete {
                continue;
            }
            if let Some(second) = &second {
                let place = if complement {
                    second.len().checked_sub(1)
                } else {
                    // If a character appears more than once, its last mapping wins.
                    first.iter().rposition(|own| *own == char)
                };
                if let Some(new) = place.and_then(|place| second.get(place)) {
                    result = *new;
                }
            }
        }
        if options.has("s") && before == Some(result) && squeezed(result) {
            continue;
        }
        before = Some(result);
        output.push(result);
    }
    call.print(&output)?;
    Ok(CommandStatus::SUCCESS)
}

/// Expands a set into its characters, handling escapes, ranges, classes and `[x*n]`.
fn expand_set(text: &str) -> Option<Vec<char>> {
    let mut plain = String::new();
    // An escaped minus or bracket must not be read as an operator.
    let mut chars = text.chars().peekable();
    let mut marks = Vec::new();
    while let Some(char) = chars.next() {
        let mut piece = String::new();
        let escaped = char == '\\' && chars.peek().is_some();
        if escaped {
            let mut source = String::from('\\');
            let next = chars.next()?;
            source.push(next);
            while next.is_digit(8)
                && source.len() < 4
                && let Some(digit) = chars.next_if(|char| char.is_digit(8))
            {
                source.push(digit);
            }
            super::escapes::expand_escapes(
                &source,
                super::escapes::EscapeSyntax::Format,
                &mut piece,
            );
            if piece.starts_with('\\') && piece.len() > 1 {
                piece.remove(0);
            }
        } else {
            piece.push(char);
        }
        for char in piece.chars() {
            plain.push(char);
            marks.push(escaped);
        }
    }
    let chars: Vec<char> = plain.chars().collect();
    let is = |at: usize, char: char| chars.get(at) == Some(&char) && !marks[at];
    let mut result = Vec::new();
    let mut at = 0;
    while at < chars.len() {
        if is(at, '[') && is(at + 1, ':') {
            let end = (at + 2..chars.len()).find(|end| is(*end, ':') && is(end + 1, ']'))?;
            let name: String = chars[at + 2..end].iter().collect();
            result.extend(expand_class(&name)?);
            at = end + 2;
        } else if is(at, '[') && is(at + 2, '*') && chars[at..].contains(&']') {
            let end = (at + 3..chars.len()).find(|end| is(*end, ']'))?;
            let count: String = chars[at + 3..end].iter().collect();
            let count = if count.is_empty() {
                1
            } else {
                count.parse::<usize>().ok()?.min(1 << 16)
            };
            result.extend(std::iter::repeat_n(chars[at + 1], count));
            at = end + 1;
        } else if is(at + 1, '-') && at + 2 < chars.len() {
            let (first, last) = (chars[at], chars[at + 2]);
            if first > last || u32::from(last) - u32::from(first) > 0xffff {
                return None;
            }
            result.extend(first..=last);
            at += 3;
        } else {
            result.push(chars[at]);
            at += 1;
        }
    }
    Some(result)
}

fn expand_class(name: &str) -> Option<Vec<char>> {
    let has: fn(&char) -> bool = match name {
        "alnum" => char::is_ascii_alphanumeric,
        "alpha" => char::is_ascii_alphabetic,
        "blank" => |char| matches!(char, ' ' | '\t'),
        "cntrl" => char::is_ascii_control,
        "digit" => char::is_ascii_digit,
        "graph" => char::is_ascii_graphic,
        "lower" => char::is_ascii_lowercase,
        "print" => |char| char.is_ascii_graphic() || *char == ' ',
        "punct" => char::is_ascii_punctuation,
        "space" => |char| char.is_ascii_whitespace() || *char == '\u{b}',
        "upper" => char::is_ascii_uppercase,
        "xdigit" => char::is_ascii_hexdigit,
        _ => return None,
    };
    Some(('\0'..='\u{7f}').filter(has).collect())
}
