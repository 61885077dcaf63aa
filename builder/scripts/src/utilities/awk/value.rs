//! awk values: numbers, strings and numeric strings (POSIX awk, Expressions).

use std::cmp::Ordering;

#[derive(Clone, Debug, Default)]
pub(super) enum AwkValue {
    #[default]
    Unset,
    Number(f64),
    Text(String),
    /// A string from the input or an argument, which is treated as a number if it looks like one.
    Input(String),
}

impl AwkValue {
    pub(super) fn to_number(&self) -> f64 {
        match self {
            Self::Unset => 0.0,
            Self::Number(number) => *number,
            Self::Text(text) | Self::Input(text) => leading_number(text).0,
        }
    }

    pub(super) fn to_text(&self) -> String {
        match self {
            Self::Unset => String::new(),
            Self::Text(text) | Self::Input(text) => text.clone(),
            Self::Number(number) => number_text(*number),
        }
    }

    pub(super) fn is_true(&self) -> bool {
        match self {
            Self::Unset => false,
            Self::Number(number) => *number != 0.0,
            Self::Text(text) => !text.is_empty(),
            Self::Input(text) => {
                if is_numeric(text) {
                    self.to_number() != 0.0
                } else {
                    !text.is_empty()
                }
            }
        }
    }

    pub(super) fn is_number(&self) -> bool {
        match self {
            Self::Unset | Self::Number(_) => true,
            Self::Text(_) => false,
            Self::Input(text) => is_numeric(text),
        }
    }

    /// Compares numerically if both values are numbers, and as strings otherwise.
    pub(super) fn compare(&self, other: &Self) -> Ordering {
        if self.is_number() && other.is_number() {
            self.to_number()
                .partial_cmp(&other.to_number())
                .unwrap_or(Ordering::Equal)
        } else {
            self.to_text().cmp(&other.to_text())
        }
    }

    pub(super) fn from_bool(holds: bool) -> Self {
        Self::Number(f64::from(u8::from(holds)))
    }
}

fn is_numeric(text: &str) -> bool {
    let text = text.trim();
    !text.is_empty() && leading_number(text).1 == text.len()
}

/// Parses the number at the start of `text`. Returns its value and end offset.
fn leading_number(text: &str) -> (f64, usize) {
    let bytes = text.as_bytes();
    let mut at = text.len() - text.trim_start().len();
    let start = at;
    if matches!(bytes.get(at), Some(b'+' | b'-')) {
        at += 1;
    }
    let mut digits = 0;
    while bytes.get(at).is_some_and(u8::is_ascii_digit) {
        at += 1;
        digits += 1;
    }
    if bytes.get(at) == Some(&b'.') {
        at += 1;
        while bytes.get(at).is_some_and(u8::is_ascii_digit) {
            at += 1;
            digits += 1;
        }
    }
    if digits == 0 {
        return (0.0, 0);
    }
    if matches!(bytes.get(at), Some(b'e' | b'E')) {
        let sign = usize::from(matches!(bytes.get(at + 1), Some(b'+' | b'-')));
        let mut end = at + 1 + sign;
        if bytes.get(end).is_some_and(u8::is_ascii_digit) {
            while bytes.get(end).is_some_and(u8::is_ascii_digit) {
                end += 1;
            }
            at = end;
        }
    }
    (
        text[start..at]
            .trim_start_matches('+')
            .parse()
            .unwrap_or(0.0),
        at,
    )
}

/// Formats integers with `%d` and other numbers with `%.6g`.
fn number_text(number: f64) -> String {
    const EXACT: f64 = 1e16;
    if number.fract() == 0.0 && number.abs() < EXACT {
        return format!("{number:.0}").replace("-0", if number == 0.0 { "0" } else { "-0" });
    }
    crate::utilities::printf::format_general(number, 6, false)
}
