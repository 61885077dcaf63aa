//! Backslash escapes for echo and printf (POSIX echo and printf, XSI), awk and sed.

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
            Some(letter) if find_control(letter).is_some() => to.extend(find_control(letter)),
            Some('\\') => to.push('\\'),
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
                to.push(byte_to_char(value));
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

/// Returns a byte as a character that is written out unchanged.
pub(super) fn byte_to_char(value: u32) -> char {
    let byte = value.to_le_bytes()[0];
    if byte.is_ascii() {
        char::from(byte)
    } else {
        stand_in(byte)
    }
}

/// Returns text with one character for each byte, for the tools that do not know UTF-8.
pub(super) fn split_into_bytes(text: &str) -> String {
    crate::encode(text)
        .iter()
        .map(|byte| byte_to_char(u32::from(*byte)))
        .collect()
}

/// Returns the control character for the letter after a backslash.
pub(super) fn find_control(letter: char) -> Option<char> {
    let mut pairs = "abfnrtv".chars().zip("\x07\x08\x0c\n\r\t\x0b".chars());
    Some(pairs.find(|(own, _)| *own == letter)?.1)
}

/// Removes up to `most` digits from `rest`, and returns the byte that they stand for.
pub(super) fn read_byte(rest: &mut &[char], radix: u32, most: usize) -> Option<char> {
    let digits: Vec<u32> = rest
        .iter()
        .take(most)
        .map_while(|c| c.to_digit(radix))
        .collect();
    *rest = &rest[digits.len()..];
    digits
        .into_iter()
        .reduce(|value, digit| value * radix + digit)
        .map(byte_to_char)
}

/// Removes one of awk's escapes from the text after a backslash.
pub(super) fn read_awk_escape(rest: &mut &[char]) -> Option<char> {
    let (char, mut after) = match *rest {
        ['0'..='7', ..] => return read_byte(rest, 8, 3),
        [char, after @ ..] => (*char, after),
        [] => return None,
    };
    let found = match char {
        'x' => read_byte(&mut after, 16, 2)?,
        '\\' | '"' | '/' => char,
        letter => find_control(letter)?,
    };
    *rest = after;
    Some(found)
}

/// Removes one of sed's escapes from the text after a backslash.
pub(super) fn read_sed_escape(rest: &mut &[char]) -> Option<char> {
    let mut after = *rest;
    let found = match after.split_off_first()? {
        'b' => return None,
        'c' => byte_to_char(u32::from(after.split_off_first()?.to_ascii_uppercase()) ^ 0x40),
        'd' => read_byte(&mut after, 10, 3)?,
        'o' => read_byte(&mut after, 8, 3)?,
        'x' => read_byte(&mut after, 16, 2)?,
        letter => find_control(*letter)?,
    };
    *rest = after;
    Some(found)
}
