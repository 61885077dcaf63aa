//! Bracket expressions, in the locale C.UTF-8.

use super::syntax::{RegexSyntax, SyntaxError};
use crate::utilities::escapes::read_awk_escape;

const UNMATCHED: &str = "Unmatched [, [^, [:, [., or [=";

enum BracketItem {
    Char(char),
    /// In the syntax of the regex crate.
    Class(String),
}

pub(super) fn push_literal(char: char, to: &mut String) {
    if char.is_ascii_punctuation() {
        // A backslash would turn `<` and `>` into word boundaries.
        to.push_str(&format!("\\x{:02x}", u32::from(char)));
    } else {
        to.push(char);
    }
}

/// Translates the bracket expression after a `[`, and removes it from `rest`.
pub(super) fn translate_bracket(
    rest: &mut &[char],
    syntax: RegexSyntax,
) -> Result<String, SyntaxError> {
    let mut result = String::from("[");
    if let ['^', after @ ..] = *rest {
        result.push('^');
        *rest = after;
    }
    let (whole, mut has_range) = (*rest, false);
    loop {
        let is_first = rest.len() == whole.len();
        match *rest {
            [']', after @ ..] if !is_first => {
                let inner = &whole[..whole.len() - rest.len()];
                if matches!(inner, [':', _, .., ':']) && !has_range && syntax != RegexSyntax::Awk {
                    return Err("character class syntax is [[:space:]], not [:space:]".into());
                }
                *rest = after;
                return Ok(result + "]");
            }
            // It follows a range or a class.
            ['-', next, ..] if !is_first && *next != ']' => return Err(invalid_range(syntax)),
            _ => {}
        }
        let first = match read_item(rest, syntax)? {
            BracketItem::Char(char) => char,
            BracketItem::Class(class) => {
                result.push_str(&class);
                continue;
            }
        };
        push_literal(first, &mut result);
        if matches!(*rest, ['-', next, ..] if *next != ']') {
            *rest = &rest[1..];
            has_range = true;
            result.push('-');
            match read_item(rest, syntax)? {
                BracketItem::Char(last) if !last.is_ascii() => {
                    return Err(SyntaxError::Unsupported(String::new()));
                }
                BracketItem::Char(last) if last >= first => push_literal(last, &mut result),
                _ => return Err(invalid_range(syntax)),
            }
        }
    }
}

fn invalid_range(syntax: RegexSyntax) -> SyntaxError {
    match syntax {
        RegexSyntax::Awk => SyntaxError::Unsupported(String::new()),
        _ => "Invalid range end".into(),
    }
}

fn read_item(rest: &mut &[char], syntax: RegexSyntax) -> Result<BracketItem, SyntaxError> {
    let char = *rest.split_off_first().ok_or(UNMATCHED)?;
    match (char, *rest) {
        ('[', [kind @ (':' | '.' | '='), after @ ..]) => {
            let length = after
                .windows(2)
                .position(|pair| pair == [*kind, ']'])
                .ok_or(UNMATCHED)?;
            *rest = &after[length + 2..];
            match (kind, &after[..length]) {
                (':', name) => {
                    translate_class(&String::from_iter(name), syntax).map(BracketItem::Class)
                }
                (_, [char]) if syntax != RegexSyntax::Awk => Ok(BracketItem::Char(*char)),
                _ => Err(SyntaxError::Unsupported(String::new())),
            }
        }
        ('\\', _) if syntax == RegexSyntax::Awk => {
            let char = read_awk_escape(rest).or_else(|| rest.split_off_first().copied());
            Ok(BracketItem::Char(char.ok_or(UNMATCHED)?))
        }
        _ => Ok(BracketItem::Char(char)),
    }
}

fn translate_class(name: &str, syntax: RegexSyntax) -> Result<String, SyntaxError> {
    let beyond_ascii = match name {
        "alnum" | "alpha" => r"\p{Alphabetic}",
        "lower" => r"\p{Lowercase}",
        "upper" => r"\p{Uppercase}",
        "graph" | "print" => r"\x{a0}-\x{effff}",
        "punct" => r"\p{Punctuation}\p{Symbol}",
        "blank" | "cntrl" | "digit" | "space" | "xdigit" => "",
        _ => return Err("Invalid character class name".into()),
    };
    // mawk compares bytes.
    let beyond_ascii = if syntax == RegexSyntax::Awk {
        ""
    } else {
        beyond_ascii
    };
    Ok(format!("[:{name}:]{beyond_ascii}"))
}
