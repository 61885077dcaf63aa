//! Backslash escapes for echo and printf (POSIX echo and printf, XSI).

use crate::text::stand_in;

/// The escape syntax to use, which differs for octal escapes and `\c`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum EscapeSyntax {
    /// Octal escapes are `\0` plus up to three digits, and `\c` stops all output.
    Echo,
    /// printf format strings. Octal escapes are a backslash plus up to three digits, and `\c` is
    /// not special.
    Format,
}

/// Appends `text` with its escapes expanded. Returns `false` if `\c` stopped the output.
pub(super) fn expand_escapes(text: &str, rules: EscapeSyntax, to: &mut String) -> bool {
    let mut chars = text.chars().peekable();
    while let Some(char) = chars.next() {
        if char != '\\' {
            to.push(char);
            continue;
        }
        match chars.peek().copied() {
            Some('a') => to.push('\u{7}'),
            Some('b') => to.push('\u{8}'),
            Some('f') => to.push('\u{c}'),
            Some('n') => to.push('\n'),
            Some('r') => to.push('\r'),
            Some('t') => to.push('\t'),
            Some('v') => to.push('\u{b}'),
            Some('\\') => to.push('\\'),
            Some('"') if rules == EscapeSyntax::Format => to.push('"'),
            Some('c') if rules == EscapeSyntax::Echo => return false,
            Some('e') => to.push('\u{1b}'),
            Some(digit) if digit.is_digit(8) => {
                if rules == EscapeSyntax::Echo && digit == '0' {
                    chars.next();
                }
                let mut value = 0_u32;
                let mut digits = 0;
                while digits < 3
                    && let Some(next) = chars.peek().and_then(|char| char.to_digit(8))
                {
                    value = value * 8 + next;
                    digits += 1;
                    chars.next();
                }
                push_byte(value, to);
                continue;
            }
            _ => {
                to.push('\\');
                continue;
            }
        }
        chars.next();
    }
    true
}

/// Appends a byte, escaping it if it is not ASCII so that it is written out unchanged.
fn push_byte(value: u32, to: &mut String) {
    let byte = u8::try_from(value & 0xff).unwrap_or(0);
    to.push(if byte.is_ascii() {
        char::from(byte)
    } else {
        stand_in(byte)
    });
}
