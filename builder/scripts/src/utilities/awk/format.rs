//! awk's number conversion and formatting.

use super::value::AwkValue;
use crate::utilities::escapes::{byte_to_char, split_into_bytes};
use crate::utilities::printf::FormatPrinter;

/// Returns `None` for an unknown conversion, or too few values.
pub(super) fn format_values(format: &str, values: &[AwkValue]) -> Option<String> {
    let mut text = String::new();
    let mut values = values.iter();
    let mut rest = format;
    while let Some(at) = rest.find('%') {
        text.push_str(&rest[..at]);
        rest = &rest[at + 1..];
        let end = rest
            .find(|char: char| !"-+ #0123456789.*".contains(char))
            .unwrap_or(rest.len());
        let mut flags = rest[..end].to_owned();
        while let Some(star) = flags.find('*') {
            let width = values
                .next()
                .map_or(0, |value| truncate_to_integer(value.to_number()));
            flags.replace_range(star..=star, &width.to_string());
        }
        let letter = rest[end..].chars().next().unwrap_or('%');
        rest = rest.get(end + letter.len_utf8()..).unwrap_or("");
        if letter == '%' {
            text.push('%');
            continue;
        }
        let value = values.next()?;
        let (letter, argument) = match letter {
            'd' | 'i' | 'o' | 'x' | 'X' | 'u' => {
                (letter, truncate_to_integer(value.to_number()).to_string())
            }
            'c' if value.is_number() => {
                let code = truncate_to_integer(value.to_number()).to_le_bytes()[0];
                (letter, byte_to_char(code.into()).to_string())
            }
            'c' | 's' => (letter, value.to_text()),
            'e' | 'E' | 'f' | 'F' | 'g' | 'G' => (letter, format!("{}", value.to_number())),
            _ => return None,
        };
        let arguments = [argument];
        let mut printer = FormatPrinter::new(&arguments);
        printer.print(&format!("%{flags}{letter}"));
        text.push_str(&printer.take());
    }
    text.push_str(rest);
    Some(split_into_bytes(&text))
}

pub(super) fn count_to_number(number: usize) -> f64 {
    f64::from(u32::try_from(number).unwrap_or(u32::MAX))
}

/// Truncates a number to an integer, saturating on overflow.
pub(super) fn truncate_to_integer(number: f64) -> i64 {
    format!("{:.0}", number.trunc())
        .parse()
        .unwrap_or(if number < 0.0 { i64::MIN } else { i64::MAX })
}
